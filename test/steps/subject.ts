// Runs a program on Skein's steps and core, and injects the faults that its seed draws.

import { endReasons } from "../../src/protocol/model.ts";
import type { Random } from "../simulator/random.ts";
import { Attempt, type Conditions, type Refusal, type Stage } from "./attempt.ts";
import { Deploys, type Source } from "./deploys.ts";
import { declarationIn } from "./hints.ts";
import { Leader, type LeaderEvents, type Work } from "./leader.ts";
import { Outside } from "./outside.ts";
import { earlyEvents, type Program } from "./programs.ts";
import type { Run } from "./reference.ts";
import { namesOf } from "./versions.ts";

export type Fault = "drain" | "deploy" | "rollback" | "crash" | "timeout" | "cancel";

export interface Plan extends Conditions, Source {
  readonly program: Program;
  readonly isSequential: boolean;
  /** Each strikes at most once, shortly after some attempt has begun. */
  readonly faults: readonly Fault[];
  /** A provider is down until the job's first retry. */
  readonly hasOutage: boolean;
  /** A job that is cancelled stays so. */
  readonly givesUp: boolean;
  readonly hasUndo: boolean;
  /** A deploy comes when a task is at a call that it changes. */
  readonly isAimed: boolean;
}

export function needsUndo({ hasStarted, result }: Work): boolean {
  return hasStarted && result === undefined;
}

const attemptsMax = 2_000;
const retriesMax = 8;
const refusalsMax = 30;

export class Subject implements Stage, Run {
  readonly outside: Outside;
  readonly leader: Leader;
  readonly plan: Plan;
  readonly unrecorded: string[] = [];
  readonly faults: string[] = [];
  readonly inserted = new Set<string>();
  readonly renamedUnseen = new Set<string>();
  /** What has happened in the run, for the counts by class. */
  readonly classes = new Set<string>();
  heldMs = 0;
  attempts = 0;
  retries = 0;
  hasMetOutage = false;
  end: Run["end"];
  readonly #deploys: Deploys;
  /** The attempts whose remedy is yet to come. */
  #refused: Attempt[] = [];
  #refusals = 0;
  #wasCancelled = false;
  readonly #root: Work;
  readonly #pending: Fault[];
  #all: Attempt[] = [];
  #job = 0;
  #isRetrying = false;

  constructor(plan: Plan, random: Random) {
    this.#deploys = new Deploys(plan);
    this.plan = plan;
    this.#pending = [...plan.faults];
    this.#root = { program: plan.program, id: "n", seed: "root", records: [], hasStarted: false };
    this.outside = new Outside(random);
    this.outside.send = (name) => this.#send(name);
    const events: LeaderEvents = {
      start: (name, failures) => this.#start(name, failures),
      cancel: (name) => this.#find(name)?.abort(endReasons.cancelled.code),
      ended: (job) => void (job === this.#job && this.#ended()),
    };
    this.leader = new Leader(this.outside.clock, events, plan.hasUndo);
  }

  readonly isDown = (): boolean => {
    const isDown = this.plan.hasOutage && this.retries === 0;
    this.hasMetOutage ||= isDown;
    return isDown;
  };

  readonly onRefusal = (attempt: Attempt, refusal: Refusal): void => {
    const { history, reads, name } = attempt;
    const isForeign = reads.hasForeign && !attempt.code.allowsForeignAwaits;
    const { code } = refusal.fields;
    // A call that a foreign await has delayed is new in its place once that delay is gone, and may be a renamed one.
    const order = this.plan.isSequential ? "sequence" : "branch";
    const passing = this.plan.style === "foreign" ? "none" : order;
    const isChanged = !history.followsGuide(passing) || history.mayChangeWinner;
    if (!isForeign && !(isChanged && code === "replay_diverged"))
      this.faults.push(`it follows the guide, but was parked: ${refusal.message}`);
    this.classes.add(`parked ${code}`);
    if (++this.#refusals > refusalsMax) this.end = { failure: `no remedy: ${refusal.message}` };
    this.#refused.push(attempt);
    const { clock, random } = this.outside;
    clock.after(random.pick([10, 5_000]), () => {
      if (!this.leader.isParked(name) && !this.#wasCancelled)
        this.faults.push(`${attempt.work.id} did not stay parked`);
      if (attempt.code === this.#deploys.live) this.#remedy(attempt, refusal);
      // The release of a job also releases its other tasks, so it waits for their remedies.
      const isLast = !this.#refused.some((one) => one !== attempt && one.name.job === name.job);
      this.#refused = this.#refused.filter((one) => one !== attempt);
      if (isLast) this.leader.ask({ kind: "releaseParked", job: name.job, first: 0 });
    });
  };

  /** Does what the refusal says, or returns to the version that the job has last run on. */
  #remedy({ work, history, reads, code }: Attempt, { hint }: Refusal): void {
    const { random } = this.outside;
    const accepted = this.#all.findLast((one) => one.work === work && one.conduct.hasBegun)?.code;
    if (reads.hasForeign) this.#deploys.wrapReads(random.pick(["unrecorded", "wrapped"] as const));
    else if (
      accepted &&
      (history.mayChangeWinner || (this.#refusals === 1 && random.chance(0.3)))
    ) {
      this.#deploys.restore(accepted);
      this.classes.add("remedy rollback");
    } else {
      const declaration = declarationIn(hint, this.plan.edits, code);
      if (declaration) this.#deploys.declare(declaration);
      else if (accepted && history.revivesOpenCall && hint.includes("rolled back"))
        this.#deploys.restore(accepted);
      else this.end = { failure: `the hint fits no change: ${hint}` };
      this.classes.add("remedy hint");
    }
    this.#drain();
  }

  async run(): Promise<this> {
    this.#job = this.leader.submit([this.#root]);
    for (const event of earlyEvents(this.plan.program)) this.#send(event);
    await this.outside.clock.run(() => this.end !== undefined);
    if (this.plan.givesUp) await this.outside.clock.run(() => this.attempts > attemptsMax);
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
    if (this.plan.isAimed) this.#aim(work);
    const attempt = new Attempt(this, name, work, this.#deploys.live, failures);
    for (const { kind } of attempt.history.editsBehind) this.classes.add(`edit ${kind}`);
    const { applied, declaration } = attempt.code;
    const sites = applied.map(({ site }) => site);
    this.leader.say(name, `runs ${attempt.code.name} ${JSON.stringify({ sites, ...declaration })}`);
    this.#all = [...this.#all.slice(-200), attempt];
    const { random, clock } = this.outside;
    if (this.#pending.length === 0 || !random.chance(0.5)) return;
    const ms = Math.floor(random.pick([10, 100, 2_000, 20_000]) * random.float());
    clock.after(ms, () => this.#strike(attempt));
  }

  #aim({ records }: Work): void {
    const { live } = this.#deploys;
    const ahead = this.plan.edits.filter((edit) => !live.applied.includes(edit));
    const last = records.findLast(({ call }) => call)?.name ?? "";
    const isThere = ahead.some((edit) => namesOf(edit, false).includes(last));
    if (!isThere || this.#refusals > 0 || !this.outside.random.chance(0.5)) return;
    this.#deploys.deploy();
    this.#drain();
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
    this.#wasCancelled ||= fault === "cancel";
    if (fault === "deploy") this.#deploys.deploy();
    if (fault === "rollback") this.#deploys.rollBack();
    if (fault === "drain" || fault === "deploy" || fault === "rollback") this.#drain();
    else if (fault === "crash") attempt.kill(this.outside.random.chance(0.5));
    else if (fault === "cancel")
      this.leader.ask({ kind: "cancelJob", job: this.#job, reason: "cancelled" });
    // A child that has timed out too often fails its invoke, which the reference knows nothing of.
    else if (attempt.name.job !== this.#job) return;
    else if (fault === "timeout") attempt.abort(endReasons.runTimeout.code);
  }

  #drain(): void {
    for (const one of this.#all) one.drain();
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
    else if (this.plan.givesUp || ++this.retries > retriesMax) this.end = { failure };
    else {
      this.#job = this.leader.submit([this.#root]);
      this.#isRetrying = false;
    }
  }
}
