// Makes histories for the tests of replays: a core with scripted workers and programs, whose messages take
// time. It shares no code with the replay, so a second run with other workers can judge a prediction.

import { Cluster, lines, plainSpec, type Submitted } from "../../../core/cluster.fixture.ts";
import type { Effect } from "../../../core/effect.ts";
import type { Entry } from "../../../core/entry.ts";
import { present } from "../../../core/invariants.ts";
import { openTurn, type AnswerOf, type Request } from "../../../core/machine.ts";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import type { Job } from "../../../core/state.ts";
import { nextTimerAt } from "../../../core/timers.ts";
import { emit } from "../../../core/turn.ts";
import { historyOf, type Batch } from "./history.fixture.ts";
import type { History } from "./what-if.ts";

/** Yields a time to let it pass, or jobs to wait for their ends. A task returns its end reason, or succeeds. */
export type Script = Generator<number | readonly Job[], number | void>;
export type Behavior = (task: number, attempt: Running) => Script;

export interface Running {
  readonly job: number;
  readonly task: number;
  readonly attempt: number;
  readonly worker: number;
  state: "waiting" | "running" | "asleep" | "over";
  startedTime?: number;
}

export const epoch = 1_700_000_000_000;
const messageMs = 2;

export function takes(ms: number | ((task: number) => number)): Behavior {
  return function* (task) {
    yield typeof ms === "number" ? ms : ms(task);
  };
}

export class Lab extends Cluster {
  /** By task name. */
  readonly behaviors = new Map<string, Behavior>();
  /** When the last attempt was reported. */
  endedTime = 0;
  readonly #batches: Batch[] = [];
  /** The clock's lead over cluster time, from a batch on. */
  readonly #leads: { index: number; ms: number }[] = [];
  #events: { time: number; act: () => void }[] = [];
  #attempts: Running[] = [];
  #waiters: { jobs: readonly Job[]; go: () => void }[] = [];
  #requests = 0;

  constructor(workers: number) {
    super();
    this.append({ kind: "featureLevel", v: 1, level: featureLevels[1] });
    for (let n = 1; n <= workers; n++) this.worker(`w${n}`, { cpu: 1_000, memory: 8_000_000 });
  }

  append(entry: Entry): void {
    const turn = openTurn(this.state, this.state.term, this.time, epoch + this.time);
    emit(turn, entry);
    this.#keep(turn.entries);
  }

  /** No master leads for a while. Then all workers register with a new one. */
  elect(afterMs: number): void {
    const term = ++this.state.term;
    this.#leads.push({ index: this.state.index + 1, ms: afterMs });
    this.append({
      kind: "elected",
      v: 1,
      term,
      id: "m2",
      incarnation: "i",
      addresses: [],
      digest: "",
    });
    for (const { info } of this.state.workers.values()) this.worker(info.id, info.amounts);
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    const { effects, recalls } = this;
    this.#keep(this.entries);
    if (effects.length + recalls.length === 0) return answer;
    this.after(messageMs, () => {
      for (const effect of effects) this.#perform(effect);
      for (const { worker, job, count } of recalls) this.#giveBack(worker, job, count);
      this.#startAll();
    });
    return answer;
  }

  #keep(entries: readonly Entry[]): void {
    const { index, term, time } = this.state;
    const wall = this.#leads.reduce((sum, { ms }) => sum + ms, epoch + time);
    if (entries.length > 0) this.#batches.push({ index, term, time, wall, entries });
  }

  after(ms: number, act: () => void): void {
    const time = this.time + ms;
    this.#events.splice(this.#events.findLastIndex((one) => one.time <= time) + 1, 0, {
      time,
      act,
    });
  }

  /** Submits a job whose task is named `name`, for the client `client`. */
  send(
    name: string,
    behavior: Behavior,
    { client, ...what }: Submitted & { client?: string } = {},
  ): Job {
    this.behaviors.set(name, behavior);
    const n = ++this.#requests;
    const key =
      client === undefined ? null : ({ kind: "client", client, n, fingerprint: "" } as const);
    return this.submit({ ...what, key, spec: { task: name, ...what.spec } });
  }

  child(from: Running, name: string, behavior: Behavior, tasks: number): Job {
    this.behaviors.set(name, behavior);
    const inherits = { queue: true, priority: true };
    const parent = { ...from, body: name, inherits, outlive: false, waits: false };
    const id = (++this.ids).toString(16).padStart(16, "0");
    const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
    const spec = { ...plainSpec, task: name };
    const answer = this.ask({ kind: "submit", id, spec, parts: [lines(tasks)], parent, ...rest });
    if (!answer.ok) throw new Error(answer.message);
    return this.job(answer.job);
  }

  /** Runs a program beside the workers. */
  start(script: Script, from?: Running, done?: (code: number) => void): void {
    if (from?.state === "over") return;
    if (from) from.state = "running";
    const step = script.next();
    const go = () => this.start(script, from, done);
    if (step.done) return done?.(step.value ?? 0);
    if (typeof step.value === "number") return this.after(step.value, go);
    if (step.value.every(({ ended }) => ended !== "")) return go();
    this.#waiters.push({ jobs: step.value, go });
    if (!from) return;
    from.state = "asleep";
    for (const { number } of step.value) this.ask({ kind: "wait", ...from, child: number });
  }

  kill(worker: number): void {
    for (const one of this.#attempts) if (one.worker === worker) one.state = "over";
    this.lose(worker);
  }

  /** Runs for `ms`, or until nothing has happened for a minute. */
  run(ms = Infinity): this {
    const until = this.time + ms;
    for (;;) {
      const [event] = this.#events;
      const timer = nextTimerAt(this.state.timers);
      const time = Math.min(event?.time ?? Infinity, timer);
      if (time > until || (!event && timer > this.time + 60_000)) break;
      this.time = Math.max(this.time, time);
      if (event?.time === time) this.#events.shift()?.act();
      else this.wait(0);
    }
    if (ms < Infinity) this.time = until;
    return this;
  }

  #perform(effect: Effect): void {
    if (effect.kind === "start" && !this.job(effect.job).spec.serves) {
      const { job, attempt, worker, first, count } = effect;
      if (this.workerOf(worker).state === "lost") return;
      for (let task = first; task < first + count; task++) {
        this.#attempts.push({ job, task, attempt, worker, state: "waiting" });
      }
    } else if (effect.kind === "cancel") {
      const one = this.#attempts.find(
        ({ job, task }) => job === effect.job && task === effect.first,
      );
      if (one) this.#end(one, effect.reason);
    } else if (effect.kind === "jobEnded") {
      const free = this.#waiters.filter(({ jobs }) => jobs.every(({ ended }) => ended !== ""));
      this.#waiters = this.#waiters.filter((one) => !free.includes(one));
      for (const { go } of free) go();
    }
  }

  #giveBack(worker: number, job: number, count: number): void {
    const line = this.#attempts.filter(
      (one) => one.worker === worker && one.job === job && one.state === "waiting",
    );
    const returned = line.slice(-count).map((one) => {
      one.state = "over";
      return { job, first: one.task, count: 1, attempt: one.attempt };
    });
    const { info, reports } = this.workerOf(worker);
    const from = { worker, incarnation: info.incarnation, n: reports + 1 };
    if (returned.length > 0) this.ask({ kind: "report", ...from, blocks: [], returned });
  }

  /** Each task needs one cpu. */
  #startAll(): void {
    this.#attempts = this.#attempts.filter(({ state }) => state !== "over");
    for (const one of this.#attempts) {
      const busy = this.#attempts.filter(
        ({ worker, state }) => worker === one.worker && state === "running",
      );
      const cpus = (this.workerOf(one.worker).total.get("cpu") ?? 0) / 1_000;
      if (one.state !== "waiting" || busy.length >= cpus) continue;
      one.startedTime = this.time;
      const behavior = present(this.behaviors.get(this.job(one.job).spec.task), "behavior");
      this.start(behavior(one.task, one), one, (code) => this.#end(one, code));
    }
  }

  #end(one: Running, code: number): void {
    if (one.state === "over") return;
    one.state = "over";
    const micros = 1_000 * (this.time - (one.startedTime ?? this.time));
    this.after(0, () => this.#startAll());
    this.after(messageMs, () => {
      this.endedTime = this.time;
      this.report(one.worker, this.job(one.job), [{ ...one, code, micros }]);
    });
  }

  /** What the point-in-time process would read. */
  get history(): History {
    return historyOf(this.#batches, this.time - this.state.time);
  }
}
