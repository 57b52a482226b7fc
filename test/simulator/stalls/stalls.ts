// Adds a fault that outlasts all the others. It is removed only when the work has finished in spite of it, or the leader
// has reported it. The oracle reads only which attempts have returned, and the problems that the status would show.

import { checkWorkers } from "../../../src/master/health/alerts/check-workers.ts";
import {
  addDuration,
  quantileMs,
  type Durations,
} from "../../../src/master/storage/archive/named/durations.ts";
import { pastLimits } from "../../../src/protocol/limits/past.ts";
import { exempt } from "../../exemptions.ts";
import { hashText } from "../random.ts";
import type { SimWorker } from "../worker.ts";
import type { World } from "../world.ts";
import { checkMs, stallAlerts } from "./progress.ts";

export const firstStallSeed = 4_500_001;

type Fault = "hung task" | "idle worker" | "one-way partition";

/** This only ends a run that never comes to rest. */
const restlessMs = 1_800_000;
/** The loss of a worker may wait for the partition guard, and its tasks may take a minute each. */
const lossMs = 420_000;
/** The retries of a released attempt may take a minute each. */
const recoveryMs = 240_000;
const partitionMs = 86_400_000;

interface Hang {
  readonly job: string;
  readonly task: number;
  /** Called when the fault is removed. */
  readonly finish: () => void;
}

type Until = (end: number, isDone: () => boolean) => Generator<void, boolean>;

export class SimStalls {
  readonly counts: Record<string, number> = {};
  readonly #world: World;
  readonly #fault: Fault;
  readonly #worker: SimWorker;
  readonly #beginsAt: number;
  readonly #hung: Hang[] = [];
  #isRemoved = false;

  constructor(world: World) {
    const { stalls } = world.random;
    this.#world = world;
    // The other profiles promise that no running task is lost.
    const isCut = world.knobs.profile === "everything" && stalls.chance(0.5);
    this.#fault = isCut ? "one-way partition" : stalls.pick(["hung task", "idle worker"] as const);
    this.#worker = stalls.pick(world.workers);
    this.#beginsAt = stalls.float() * world.knobs.faultsMs * 0.5;
  }

  /** Returns true if the attempt hangs. */
  hangs(worker: string, hang: Hang): boolean {
    const task = `${hang.job}/${hang.task}`;
    if (this.#isRemoved || this.#world.timeline.now < this.#beginsAt) return false;
    const isHit =
      this.#fault === "hung task"
        ? hashText(task) % 8 === 0
        : this.#fault === "idle worker" && worker === this.#worker.plan.id;
    if (!isHit) return false;
    this.#world.timeline.trace(`task ${task} hangs on ${worker}`);
    this.#hung.push(hang);
    return true;
  }

  /** Call this when the other faults have ended. */
  *play(until: Until): Generator<void> {
    const { timeline } = this.#world;
    if (this.#fault === "one-way partition") {
      this.#partition();
      const isDecided = () => this.#isFinished() || this.#isLossReported();
      this.#world.check(
        yield* until(timeline.now + lossMs, isDecided),
        "X29: a partition is not reported",
      );
    } else yield* this.#expectReports(until);
    this.counts[`${this.#fault}: ${this.#isFinished() ? "finished" : "reported"}`] = 1;
    this.#remove();
    const isQuiet = () => this.#problems().length === 0 && !this.#hasAlert();
    this.#world.check(
      yield* until(timeline.now + recoveryMs, isQuiet),
      `X29: a stall is still reported after its end: ${this.#problems()[0]?.text ?? "in the journal"}`,
    );
  }

  /** No clock starts later than the last change of the work, so the limits count from there. */
  *#expectReports(until: Until): Generator<void> {
    const world = this.#world;
    const { history } = world.checker;
    let [changes, since] = [-1, 0];
    const isDecided = () => {
      const parts = world.leader?.life?.parts;
      if (this.#isFinished() || !parts) return this.#isFinished();
      const time = parts.loop.time();
      if (changes !== history.changes) [changes, since] = [history.changes, time];
      const stillMs = time - since - checkMs;
      const [worst] = parts.progress.found;
      const warningMs = warningMsMax(history.longestRunMs);
      world.check(
        worst !== undefined || stillMs < warningMs,
        `X29: a stall is not reported (${this.#fault})`,
      );
      if (worst?.level === "bad") {
        this.counts[`${this.#fault}: paged`] = 1;
        return this.#hasAlert();
      }
      if (stillMs < Math.max(warningMs, pastLimits.stallAfterMs)) return false;
      world.check(
        exempt("nothing behind a stall", !this.#hasBacklog()),
        `X29: a stall does not page (${this.#fault})`,
      );
      return true;
    };
    world.check(
      yield* until(world.timeline.now + restlessMs, isDecided),
      "X29: the work neither ends nor stalls",
    );
  }

  #hasBacklog(): boolean {
    return [...this.#world.checker.shadow.classes.values()].some(({ ready }) => ready > 0);
  }

  #partition(): void {
    const { random, timeline } = this.#world;
    const { node, wires } = this.#worker;
    const isMute = random.stalls.chance(0.5);
    timeline.trace(`nothing gets ${isMute ? "from" : "to"} ${node} any more`);
    for (const wire of wires)
      for (const end of wire.ends) if ((end === node) === isMute) wire.block(end, partitionMs);
  }

  #remove(): void {
    this.#world.timeline.trace(`the lasting fault is removed (${this.#fault})`);
    this.#isRemoved = true;
    for (const { finish } of this.#hung) finish();
    if (this.#fault !== "one-way partition") return;
    for (const wire of this.#worker.wires) {
      wire.heal();
      wire.reset();
    }
  }

  #isFinished(): boolean {
    const { clients, checker } = this.#world;
    const hasEnded = [...checker.shadow.jobs.values()].every(({ ended }) => ended !== "");
    return hasEnded && clients.every(({ finished }) => finished);
  }

  #isLossReported(): boolean {
    const loop = this.#world.leader?.life?.parts?.loop;
    const problems = loop?.peek((state) => checkWorkers(state, loop.time())) ?? [];
    // A worker that is only silent is not lost yet, and its tasks have not had to move.
    if (problems.some(({ text }) => text.includes("lost"))) return true;
    // A worker whose token was replaced is removed instead of lost. If it was the last one, its absence is reported.
    return exempt(
      "last worker gone",
      problems.some(({ name }) => name === "NoWorker"),
    );
  }

  #problems() {
    const parts = this.#world.leader?.life?.parts;
    return parts ? stallAlerts(parts) : [];
  }

  #hasAlert(): boolean {
    const { alerts } = this.#world.checker.shadow;
    return [...alerts.values()].some(({ name }) => name === "WorkStalled");
  }
}

/** No median exceeds the longest run, as the histogram rounds it. A restarted master may have no history. */
function warningMsMax(longestRunMs: number): number {
  const durations: Durations = [];
  addDuration(durations, longestRunMs * 1_000, 1);
  return Math.max(
    pastLimits.stallUnknownMs,
    pastLimits.stallFactor * (quantileMs(durations, 1) ?? 0),
  );
}
