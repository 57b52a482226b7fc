// Runs scripted jobs on the pure core in virtual time, under the checks that judge work. Its workers respect their
// permits, enforce `timeouts.run`, and report their activity as real ones do.

import { enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { policyOf } from "../../../core/apps/policy.ts";
import { lines } from "../../../core/cluster.fixture.ts";
import { attemptOf, isTerminating } from "../../../core/columns.ts";
import { HostedCluster } from "../../../core/hosted/hosted.fixture.ts";
import { permitsOf } from "../../../core/hosted/permits.ts";
import type { AnswerOf, Request } from "../../../core/machine.ts";
import { tasksOn } from "../../../core/on-worker.ts";
import type { Job, State, Worker } from "../../../core/state.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { GivenOptions } from "../../../protocol/model/apps.ts";
import { encodeOutcomes } from "../../../protocol/outcome-block.ts";
import { calendar } from "../../controllers/schedules/calendar.ts";
import { every, owner } from "../../controllers/schedules/leader.fixture.ts";
import { measuresOf } from "../../storage/archive/named/measures.ts";
import { MemoryTasks } from "../../storage/archive/named/memory-tasks.fixture.ts";
import { Activity } from "../../workers/activity.ts";
import { Evidence } from "../alerts/evidence.ts";
import { stillFailing } from "../alerts/check-apps.ts";
import { checkFailures } from "../alerts/check-failures.ts";
import { checkProgress } from "../alerts/check-progress.ts";
import { checkSchedules } from "../alerts/check-schedules.ts";
import { checkQueues, checkStuck } from "../alerts/check-tasks.ts";
import { checkWorkers } from "../alerts/check-workers.ts";
import { recordsOf } from "../alerts/raise.ts";
import { ProgressWatch } from "./progress-watch.ts";

export interface Run {
  readonly job: Job;
  readonly task: number;
  readonly attempt: number;
  readonly seconds: number;
}

/** What an attempt does in one second. */
export interface Act {
  readonly end?: keyof typeof endReasons;
  readonly error?: object;
  readonly sign?: "output" | "cpu";
  readonly percent?: number;
  readonly stepTimeoutMs?: number;
}

export type Script = (run: Run, workload: Workload) => Act;

export const takes =
  (duration: number, meanwhile: Act = {}): Script =>
  ({ seconds }) =>
    seconds >= duration ? { end: "succeeded" } : meanwhile;
export const quick = takes(0);
export const hangs = takes(Infinity);
export const fails: Script = () => ({ end: "error" });

export const app = manifestOf(["sync", "other"]);

export class Workload extends HostedCluster {
  readonly clock = new HandClock(1_700_000_001_000);
  /** For the jobs that have no script of their own. */
  script = quick;
  readonly scripts = new Map<number, Script>();
  /** The alerts that only a master's own process sees. */
  own: () => Alert[] = () => [];
  readonly #timers: ((second: number) => void)[] = [];
  readonly #startedAt = new Map<string, number>();
  readonly #named = new MemoryTasks();
  readonly #evidence = new Evidence(this.clock, this.state);
  readonly #activity = new Activity({
    clock: this.clock,
    loop: { peek: <T>(select: (state: State) => T) => select(this.state) },
  });
  readonly watch = new ProgressWatch({
    clock: this.clock,
    resetProgressRepeats: (job, task) => this.#activity.resetProgressRepeats(job, task),
    signsOf: (...task) => this.#activity.signsOf(...task),
    isStarted: (_worker, attempt) => this.#startedAt.has(attempt.join("/")),
    awaitedBy: () => [],
    unhealthy: () => new Map(),
    recallDuration: async () => null,
  });
  #term = 1;
  #second = 0;

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    this.watch.performed(this.state, this.effects);
    this.#evidence.performed(this.state, this.effects);
    this.#named.countMeasures(this.clock.wall(), measuresOf(this.state, this.effects));
    return answer;
  }

  add(script?: Script, given: GivenOptions = {}, task = "sync"): Job {
    const job = enqueue(this, task, given);
    if (script) this.scripts.set(job.number, script);
    return job;
  }

  many(length: number, ...job: Parameters<Workload["add"]>): Job[] {
    return Array.from({ length }, () => this.add(...job));
  }

  history(count = 100, script = quick, task = "sync"): void {
    const jobs = this.many(count, script, {}, task);
    while (jobs.some(({ ended }) => ended === "")) this.run(1);
  }

  every(seconds: number, act: () => unknown): void {
    const from = this.#second;
    this.#timers.push((second) => (second - from) % seconds === 0 && act());
  }

  after(seconds: number, act: () => unknown): void {
    const at = this.#second + seconds;
    this.#timers.push((second) => second === at && act());
  }

  /** Sets a schedule of `sync`, and lets three runs succeed. The next is due a second later. */
  schedule(seconds: number, given: GivenOptions = {}): void {
    const sync = { name: "sync", ...owner, calendar };
    const spec = { ...this.add(quick, given).spec, by: owner.by, labels: {}, delayMs: 0 };
    const policy = { missed: "last", overlap: "skip", fingerprint: "" } as const;
    const settings = { ...policy, timing: every(seconds * 1_000), input: lines(1), spec };
    this.ask({ kind: "setSchedule", ...sync, settings });
    this.every(1, () =>
      this.ask({ kind: "fire", ...sync, id: (++this.ids).toString(16).padStart(16, "0") }),
    );
    const first = this.state.nextJob;
    while (this.state.nextJob < first + 3) this.run(1);
    this.run(seconds - 1);
  }

  /** All workers shut down in an orderly way. */
  stop(): void {
    for (const { number: worker, info, state } of this.state.workers.values()) {
      const how = { reason: "shutdown", gone: true, silent: false, started: [] };
      if (state === "active")
        this.ask({ kind: "loseWorker", worker, incarnation: info.incarnation, ...how });
    }
  }

  /** The journal gets the present alerts, and a leader without clocks takes over. */
  failOver(): void {
    for (const alert of recordsOf(this.alerts()))
      this.ask({ kind: "setAlert", alert: { ...alert, since: 1 }, until: null });
    this.#term++;
  }

  /** Returns each change of the status, as in "warn 61, bad 601 WorkStalled". It begins as "ok". */
  run(seconds: number): string {
    const changes: string[] = [];
    for (let second = 1, before = "ok"; second <= seconds; second++) {
      this.#pass();
      const alerts = this.alerts();
      const worst = alerts.find(({ level }) => level === "bad") ?? alerts[0];
      const level = worst?.level ?? "ok";
      if (level !== before)
        changes.push(`${level} ${second} ${recordsOf(worst ? [worst] : [])[0]?.name ?? ""}`.trim());
      before = level;
    }
    return changes.join(", ");
  }

  alerts(): Alert[] {
    const { state, time, clock } = this;
    const failing = stillFailing(state, this.#named.failingTasks, clock.wall());
    return [
      ...this.own(),
      ...checkWorkers(state, time),
      ...checkSchedules(state, clock.wall(), this.watch),
      ...checkProgress(state, time, this.watch),
      ...this.#evidence.outages.alerts(),
      ...checkStuck(state, time, new Map()),
      ...checkFailures(state, this.#evidence.attempts.failing(state), clock.now(), failing),
      ...checkQueues(state),
    ];
  }

  #pass(): void {
    this.clock.pass(1_000);
    this.wait(1_000);
    this.#second++;
    for (const timer of this.#timers) timer(this.#second);
    const acted = new Set<string>();
    for (let before = -1; before < acted.size;) {
      before = acted.size;
      for (const worker of this.state.workers.values())
        if (worker.state === "active") this.#work(worker, acted);
    }
    this.watch.tick(this.state, this.time, { term: this.#term, canCommit: true });
    this.#evidence.outages.poll(this.state, this.#named.failingTasks);
  }

  #work(worker: Worker, acted: Set<string>): void {
    this.#activity.registered(worker.number);
    const held = [...tasksOn(this.state, worker)].flatMap(({ job: number, first, count }) =>
      Array.from({ length: count }, (_, at) => {
        const [job, task] = [this.job(number), first + at];
        const attempt = attemptOf(job.tasks, task);
        return { job, task, attempt, key: `${number}/${task}/${attempt}` };
      }),
    );
    // All the jobs of one workload share the same permits.
    let taken = held.filter(({ key }) => this.#startedAt.has(key)).length;
    for (const { key, ...run } of held) {
      const cpus = (worker.total.get("cpu") ?? 0) / 1_000;
      const permits = worker.hosted
        ? permitsOf(worker.hosted, run.job).limit
        : cpus * (run.job.spec.perSlot ?? 1);
      if (!this.#startedAt.has(key) && taken++ < permits) this.#startedAt.set(key, this.#second);
      const startedAt = this.#startedAt.get(key);
      if (startedAt === undefined || acted.has(key)) continue;
      acted.add(key);
      this.#act(worker, { ...run, seconds: this.#second - startedAt });
    }
  }

  #actOf(run: Run): Act {
    const { job, task, seconds } = run;
    if (isTerminating(job.tasks, task)) return { end: "cancelled" };
    const { runMs } = policyOf(this.state, job.spec).timeouts;
    if (runMs > 0 && seconds * 1_000 >= runMs) return { end: "runTimeout" };
    return (this.scripts.get(job.number) ?? this.script)(run, this);
  }

  #act(worker: Worker, run: Run): void {
    const { end, error = {}, sign, percent, stepTimeoutMs: timeoutMs } = this.#actOf(run);
    const { task, attempt, seconds } = run;
    const id = { job: run.job.number, task, attempt };
    const active = sign ? [{ ...id, first: task, count: 1 }] : [];
    this.#activity.take(worker.number, {
      tasks: percent === undefined ? [] : [{ ...id, percent }],
      steps: timeoutMs ? [{ ...id, name: "call", afterMs: 0, runMs: 0, timeoutMs }] : [],
      active,
      advanced: sign === "cpu" ? active : [],
    });
    if (end === "suspended") this.suspend(run.job, task);
    else if (end) {
      const value = Buffer.from(JSON.stringify({ name: "Error", message: "", ...error }));
      const [{ code }, micros] = [endReasons[end], Math.max(50_000, seconds * 1e6)];
      const bytes = encodeOutcomes([{ task, attempt, code, micros, logBytes: 0, value }]);
      const from = { worker: worker.number, incarnation: worker.info.incarnation };
      this.ask({
        kind: "report",
        ...from,
        n: worker.reports + 1,
        blocks: [{ job: id.job, bytes }],
        returned: [],
      });
    }
  }
}
