// A cluster on the pure core with an alert monitor, in virtual time. Its workers end what they are given, and a test
// says how. A test also supplies what only a running master knows.

import { Cluster, type Submitted } from "../../../core/cluster.fixture.ts";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import type { AnswerOf, Request } from "../../../core/machine.ts";
import { refuse } from "../../../core/refusal.ts";
import type { Job, State } from "../../../core/state.ts";
import type { AlertSet } from "../../../core/alerts/alert.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { createLog } from "../../../lib/log.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { endReasons, taskState } from "../../../protocol/model.ts";
import type { Standby } from "../../masters/peers/peers.ts";
import { measuresOf } from "../../storage/archive/named/measures.ts";
import { MemoryTasks } from "../../storage/archive/named/memory-tasks.fixture.ts";
import { ProgressWatch } from "../progress/progress-watch.ts";
import { stillFailing } from "./check-apps.ts";
import { Evidence } from "./evidence.ts";
import { checkFailures } from "./check-failures.ts";
import { checkDeferred, checkParked } from "./check-parked.ts";
import { checkSchedules } from "./check-schedules.ts";
import { checkStandbys } from "./check-standbys.ts";
import { checkQueues, checkStuck } from "./check-tasks.ts";
import { checkUndos } from "./check-undos.ts";
import { checkUnhealthy, checkWorkers } from "./check-workers.ts";
import { recordsOf } from "./raise.ts";
import { Stalls } from "./stalls.ts";
import { AlertMonitor, type MonitorPorts } from "./monitor.ts";

/** The wall clock of `Cluster` when its time is 1,000. */
const startWall = 1_700_000_001_000;

/** The end of an attempt in this second. One that "runs" has not ended. */
export type Behaviour = (worker: string, job: Job, task: number) => "succeeds" | "fails" | "runs";

export class WatchedCluster extends Cluster {
  readonly clock = new HandClock(startWall);
  readonly written: AlertSet[] = [];
  /** A poll that fails must fail the test, or it would pass for a poll that found nothing. */
  onLog = (line: string): void => {
    throw new Error(line);
  };
  readonly unhealthy = new Map<number, string>();
  /** Stands for the archive, and so outlasts a restart. */
  readonly named = new MemoryTasks();
  evidence: Evidence;
  stalls!: Stalls; // made with each watch
  readonly progress = new ProgressWatch({
    clock: this.clock,
    resetProgressRepeats: () => {},
    signsOf: () => ({}),
    isStarted: () => true,
    awaitedBy: () => [],
    unhealthy: () => this.unhealthy,
    recallDuration: async () => null,
  });
  countsSleep = true;
  watch: AlertMonitor;
  live: Standby[] = [];
  /** The alerts of the master's own process. */
  own: Alert[] = [];
  isScaled = false;
  leads = true;
  journal: "works" | "refuses" | "does not confirm" = "works";
  requests = 0;
  /** Whether the checks may sleep, and how often they have run. */
  sleeps = false;
  checks = 0;
  /** How far the wall clock has jumped. */
  jumpMs = 0;
  behaviour: Behaviour = () => "succeeds";
  micros = 1_000_000;

  constructor() {
    super();
    this.#elect();
    this.evidence = new Evidence(this.clock, this.state);
    this.watch = this.#newWatch();
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    this.time = 1_000 + this.clock.now();
    const answer = super.ask(request);
    this.evidence.performed(this.state, this.effects);
    this.named.countMeasures(this.clock.wall(), measuresOf(this.state, this.effects));
    this.stalls.performed(this.state);
    this.progress.performed(this.state, this.effects);
    this.written.push(...this.entries.filter((entry) => entry.kind === "troubleSet"));
    return answer;
  }

  /** The entries so far, with their times in seconds since the start. */
  get story(): string[] {
    const at = (wall: number) => Math.round((wall - startWall) / 1_000);
    return this.written.map(({ name, about, since, until }) => {
      const times = until === null ? `since ${at(since)}` : `${at(since)} to ${at(until)}`;
      return `${name} ${about} ${times}`.replace("  ", " ");
    });
  }

  /** Lets seconds pass. In each, `each` runs and then the workers report. */
  run(seconds: number, each?: () => void): void {
    for (let second = 0; second < seconds; second++) {
      this.clock.pass(1_000);
      each?.();
      this.wait(0);
      for (const { number, info, active } of this.state.workers.values()) {
        for (const job of [...active.keys()]) this.#work(number, info.id, this.job(job));
      }
      // Only the schedules ask it here.
      if (this.state.schedules.size > 0)
        this.progress.tick(this.state, this.time, { term: 1, canCommit: true });
    }
  }

  workers(count: number, cpus = 1): number[] {
    return Array.from({ length: count }, (_, i) => this.worker(`w${i + 1}`, { cpu: cpus * 1_000 }));
  }

  render(tasks: number, code = "a", spec: Submitted["spec"] = {}): Job {
    const bundle = code.repeat(64);
    const renders = { task: "render", code: { kind: "function", bundle } } as const;
    return this.submit({ tasks, spec: { ...renders, ...spec } });
  }

  news(worker: number, news: "silent" | "heard"): void {
    const { incarnation } = this.workerOf(worker).info;
    this.ask({ kind: "workerNews", worker, incarnation, news });
  }

  drain(worker: number): void {
    this.ask({ kind: "drain", worker, deadlineMs: 0, exit: false, undo: false });
  }

  /** The master's process ends, and another leads after `downMs` with nothing in its memory. */
  restart(downMs = 0): void {
    this.watch.stop();
    this.stalls.stop();
    this.clock.pass(downMs);
    this.evidence = new Evidence(this.clock, this.state);
    this.watch = this.#newWatch();
    this.#elect();
  }

  /** Makes another master known. It stands by once a test puts it into `live`. */
  standby(id: string, more: Partial<Standby> = {}): Standby {
    const { incarnation = "1" } = more;
    const master = { id, incarnation, addresses: [], levels: featureLevels } as const;
    this.ask({ kind: "joinMaster", ...master });
    const progress = { applied: 0, watermark: 0, snapshot: 0, doubts: 0, clockMs: 0 };
    return { ...master, version: "0.12.0", ...progress, ...more };
  }

  alerts(state: State = this.state): Alert[] {
    const { evidence, unhealthy, isScaled, time } = this;
    if (!this.leads) return this.own;
    const named = stillFailing(state, this.named.failingTasks, this.clock.wall());
    return [
      ...this.own,
      ...checkStandbys(state, this.live, (id) => evidence.excuseOf(id)),
      ...checkWorkers(state, time, isScaled),
      ...checkUnhealthy(state, unhealthy),
      ...checkSchedules(state, this.clock.wall(), this.progress),
      ...checkParked(state),
      ...checkDeferred(evidence.refusals.waiting(state)),
      ...checkUndos(state, time),
      ...evidence.outages.alerts(),
      ...checkStuck(state, time, unhealthy, isScaled),
      ...checkFailures(state, evidence.attempts.failing(state), this.clock.now(), named),
      ...checkQueues(state, evidence.pauses),
    ];
  }

  #elect(): void {
    const who = { id: "m1", incarnation: "1", addresses: [], process: null };
    const when = { term: this.state.term, electedAt: this.time, electedWall: this.clock.wall() };
    this.state.leader = { ...who, ...when };
  }

  #work(worker: number, id: string, job: Job): void {
    const { state, run, count } = job.tasks;
    const ends = [];
    for (let task = 0; task < count; task++) {
      if (state[task] !== taskState.assigned || run?.worker[task] !== worker) continue;
      const end = this.behaviour(id, job, task);
      const code = end === "fails" ? endReasons.error.code : 0;
      if (end !== "runs") ends.push({ task, code, micros: this.micros });
    }
    if (ends.length > 0) this.report(worker, job, ends);
  }

  #request<R extends Request>(request: R, done: (answer: AnswerOf<R>) => void): void {
    this.requests++;
    if (this.journal === "works") return done(this.ask(request));
    if (this.journal === "does not confirm") this.ask(request);
    done(refuse("journal_full", "The journal takes nothing more.") as AnswerOf<R>); // any answer may be a refusal
  }

  #newWatch(): AlertMonitor {
    const { clock } = this;
    const leads = () => this.leads;
    const ports: Omit<MonitorPorts, "sample" | "isIdle" | "find" | "isUndecided"> = {
      clock: {
        now: () => clock.now(),
        wall: () => clock.wall() + this.jumpMs,
        after: (ms, fire) => clock.after(ms, fire),
      },
      log: createLog({ level: "warn", write: (line) => this.onLog(line) }),
      own: "m1",
      loop: {
        get leads() {
          return leads();
        },
        rebuilding: false,
        peek: (select) => select(this.state),
        request: (request, _bytes, done) => this.#request(request, done),
      },
    };
    this.stalls = new Stalls({ ...ports, countsSleep: this.countsSleep });
    return new AlertMonitor({
      ...ports,
      sample() {},
      isIdle: () => this.sleeps && this.evidence.isIdle && this.stalls.isIdle,
      find: (state) => {
        this.checks++;
        this.evidence.standBy(this.live);
        this.evidence.outages.poll(state, this.named.failingTasks);
        const found = recordsOf(this.alerts(state));
        return [...found, ...this.stalls.found(state)];
      },
      isUndecided: (state, alert) => this.evidence.isUndecided(state, alert, this.live),
    });
  }
}
