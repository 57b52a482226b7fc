// Runs a program on Skein's steps and core, and injects the faults that its seed draws.

import { endReasons } from "../../src/protocol/model.ts";
import type { Random } from "../simulator/random.ts";
import { Attempt, type Stage } from "./attempt.ts";
import { Leader, type LeaderEvents, type Work } from "./leader.ts";
import { Outside } from "./outside.ts";
import { earlyEvents, type Program } from "./programs.ts";
import type { Run } from "./reference.ts";

export type Fault = "drain" | "deploy" | "crash" | "timeout" | "cancel";

export interface Plan extends Pick<
  Stage,
  "makeRun" | "change" | "declaresErrors" | "losses" | "isShortLived"
> {
  readonly program: Program;
  /** Each strikes at most once, shortly after some attempt has begun. */
  readonly faults: readonly Fault[];
  /** A provider is down until the job's first retry. */
  readonly hasOutage: boolean;
  /** A job that is cancelled stays so, and its tasks have undos. */
  readonly givesUp: boolean;
}

export function needsUndo({ hasStarted, result }: Work): boolean {
  return hasStarted && result === undefined;
}

const attemptsMax = 2_000;
const retriesMax = 8;

export class Subject implements Stage, Run {
  readonly outside: Outside;
  readonly leader: Leader;
  readonly makeRun: Stage["makeRun"];
  readonly change: Stage["change"];
  readonly declaresErrors: boolean;
  readonly losses: number;
  readonly isShortLived: boolean;
  readonly unrecorded: string[] = [];
  readonly faults: string[] = [];
  readonly doubts: string[] = [];
  version = 1;
  heldMs = 0;
  attempts = 0;
  retries = 0;
  end: Run["end"];
  readonly #plan: Plan;
  readonly #root: Work;
  readonly #pending: Fault[];
  #all: Attempt[] = [];
  #job = 0;
  #isRetrying = false;

  constructor(plan: Plan, random: Random) {
    ({ makeRun: this.makeRun, change: this.change } = plan);
    ({
      declaresErrors: this.declaresErrors,
      losses: this.losses,
      isShortLived: this.isShortLived,
    } = plan);
    this.#plan = plan;
    this.#pending = [...plan.faults];
    this.#root = { program: plan.program, id: "n", seed: "root", records: [], hasStarted: false };
    this.outside = new Outside(random);
    this.outside.send = (name) => this.#send(name);
    const events: LeaderEvents = {
      start: (name, failures) => this.#start(name, failures),
      cancel: (name) => this.#find(name)?.abort(endReasons.cancelled.code),
      ended: (job) => void (job === this.#job && this.#ended()),
    };
    this.leader = new Leader(this.outside.clock, events, plan.givesUp);
  }

  readonly isDown = () => this.#plan.hasOutage && this.retries === 0;

  async run(): Promise<this> {
    this.#job = this.leader.submit([this.#root]);
    for (const event of earlyEvents(this.#plan.program)) this.#send(event);
    await this.outside.clock.run(() => this.end !== undefined);
    if (this.#plan.givesUp) await this.outside.clock.run(() => this.attempts > attemptsMax);
    return this;
  }

  #find({ job, task, attempt }: Attempt["name"]): Attempt | undefined {
    return this.#all.find(
      ({ name }) => name.job === job && name.task === task && name.attempt === attempt,
    );
  }

  #start(name: Attempt["name"], failures: number): void {
    const work = this.leader.workOf(name);
    if (!work) return this.#undo(name);
    if (++this.attempts > attemptsMax) this.end = { failure: "it never stops running" };
    const attempt = new Attempt(this, name, work, failures);
    this.#all = [...this.#all.slice(-200), attempt];
    const { random, clock } = this.outside;
    if (this.#pending.length === 0 || !random.chance(0.5)) return;
    const ms = Math.floor(random.pick([10, 100, 2_000, 20_000]) * random.float());
    clock.after(ms, () => this.#strike(attempt));
  }

  /** An undo must come after everything that its task and the tasks below it do. */
  #undo(name: Attempt["name"]): void {
    const work = this.leader.undoneBy(name);
    if (!work) return;
    work.undos = (work.undos ?? 0) + 1;
    const isBelow = (other: Work | undefined) => other?.seed.startsWith(work.seed) === true;
    const isBusy = this.#all.some((one) => !one.isOver && isBelow(this.leader.workOf(one.name)));
    const isFirst = this.leader.works.some((one) => isBelow(one) && needsUndo(one) && !one.undos);
    if (isBusy || isFirst) this.faults.push(`the undo of ${work.id} began too early`);
    this.outside.clock.after(50, () => this.leader.end(name, 0, "null"));
  }

  #strike(attempt: Attempt): void {
    const fault = this.#pending.pop();
    if (fault === "deploy") this.version++;
    if (fault === "drain" || fault === "deploy") for (const one of this.#all) one.drain();
    else if (fault === "crash") attempt.kill(this.outside.random.chance(0.5));
    else if (fault === "cancel")
      this.leader.ask({ kind: "cancelJob", job: this.#job, reason: "cancelled" });
    // A child that has timed out too often fails its invoke, which the reference knows nothing of.
    else if (attempt.name.job !== this.#job) return;
    else if (fault === "timeout") attempt.abort(endReasons.runTimeout.code);
  }

  /** A sender that is told `late` makes the refund. While the job is between two runs, it waits. */
  #send(name: string): void {
    if (this.end) return;
    const job = this.leader.cluster.state.jobs.get(this.#job);
    if (this.#isRetrying || job?.ended !== "")
      return void this.outside.clock.after(100, () => this.#send(name));
    const answer = this.leader.ask({
      kind: "sendEvent",
      job: this.#job,
      task: 0,
      name,
      value: "true",
    });
    if (answer.ok && answer.outcome === "late") this.outside.note(`${name} refund`);
  }

  #ended(): void {
    const { result, failure = "" } = this.#root;
    this.#isRetrying = true;
    if (result !== undefined) this.end = { result: JSON.parse(result) };
    else if (!this.leader.isReleased) this.outside.clock.after(100, () => this.#ended());
    else if (this.#plan.givesUp || ++this.retries > retriesMax) this.end = { failure };
    else {
      this.#job = this.leader.submit([this.#root]);
      this.#isRetrying = false;
    }
  }
}
