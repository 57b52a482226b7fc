// Assigns queued attempts to lanes and follows them until they end or come back. lane-pool.ts starts and
// stops the slots.
//
// - Attempts are assigned strictly in the order sent. If the next one does not fit, nothing behind it starts,
//   so small tasks cannot starve a large one (W8).
// - A lane takes the attempts of all jobs that its slot can serve, up to 10 ms of measured work.
// - An attempt is on exactly one lane or in the queue. A dropped attempt goes back to the front of the queue,
//   or to the leader if it was recalled.
// - Attempts stuck behind an unexpectedly long one are taken back so that they can start elsewhere.

import type { CancelTimer } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { isReferenceLine } from "../../protocol/lines.ts";
import type { AttemptRange } from "../../protocol/messages.ts";
import { endReasons, unstartedCode } from "../../protocol/model.ts";
import type { LongStep } from "../../protocol/model/steps.ts";
import type { ResolvedInput, ResolveInput } from "../payloads/inputs.ts";
import type { RangeList } from "../reports/ranges.ts";
import type { SlotAttempt, SlotOutcome } from "../slots/executor.ts";
import type { WorkerJob } from "./jobs.ts";
import { LanePool, type LanePoolOptions } from "./lane-pool.ts";
import { type AssignedAttempt, endOutcome, isIn, type Lane, unresolvedOutcome } from "./lane.ts";
import type { OrderQueue } from "./orders.ts";
import { laneFull, RunTimes } from "./profile.ts";

export interface LaneEvents {
  ended(outcomes: readonly SlotOutcome[]): void;
  /** The attempt goes back to the leader unstarted. */
  returned(attempt: SlotAttempt): void;
  started(attempt: SlotAttempt): void;
  /** The attempt has run, and its result is not secured yet. */
  copying(attempt: SlotAttempt, lane: Lane): void;
  progress(attempt: SlotAttempt, percent: number, message?: string): void;
  longStep(attempt: SlotAttempt, step: LongStep): void;
  /** Resources may have been freed. */
  changed(): void;
}

export interface LanesOptions extends Omit<LanePoolOptions, "handlersOf" | "onRetry"> {
  readonly resolveInput: ResolveInput;
  readonly log: Log;
  readonly orders: OrderQueue;
  readonly events: LaneEvents;
  /** Takes the next attempts, whose job has `perSlot`. Returns false if they do not fit. */
  readonly placeShared: (job: WorkerJob) => boolean;
}

interface Cancel {
  readonly code: number;
  readonly now?: boolean;
}

/** Once an attempt has run this long, the attempts queued behind it are taken back. */
const stuckMs = 50;

export class SlotLanes {
  readonly #o: LanesOptions;
  readonly #pool: LanePool;
  /** The lanes with results that are being copied. The pool may already have released these lanes. */
  readonly #copying = new Set<Lane>();
  #dispatching = false;
  #watchTimer: CancelTimer | undefined;
  /** Dropped attempts are returned to the leader instead of queued again (a drain). */
  givingBack = false;

  constructor(options: LanesOptions) {
    this.#o = options;
    this.#pool = new LanePool({
      ...options,
      onRetry: () => options.events.changed(),
      handlersOf: (lane) => ({
        onReady: () => this.#ready(lane),
        onOutcomes: (outcomes) => this.#outcomes(lane, outcomes),
        onCopying: (given) => this.#ran(lane, given),
        onMixedOutput: () => lane.drop(),
        onDropped: (attempts) => this.#dropped(lane, attempts),
        onStarted: (given) => this.#started(lane, given),
        onProgress: (given, percent, message) => options.events.progress(given, percent, message),
        onActive: (given, sign) => {
          const found = lane.findAny(given);
          if (found) found[sign] = true;
        },
        onTransfer: (given, on) => {
          const found = lane.findAny(given);
          if (found) found.transfers += on ? 1 : -1;
        },
        onLongStep: (given, step) => options.events.longStep(given, step),
        onExit: (reason) => this.#exited(lane, reason),
      }),
    });
  }

  get slots(): LanePool["slots"] {
    return this.#pool.slots;
  }

  /** Replicas, lending and shared lanes use it too. */
  get pool(): LanePool {
    return this.#pool;
  }

  /** Attempts on lanes. */
  get count(): number {
    let count = 0;
    for (const lane of this.#pool.all) count += lane.waiting.length + lane.givenCount;
    for (const lane of this.#copying) count += lane.copying.length;
    return count;
  }

  /** Lists the attempts on lanes, and those of them that may have started. */
  ranges(held: RangeList, started: RangeList): void {
    const add = (list: RangeList, { job, attempt, task }: SlotAttempt) =>
      list.add(job.number, attempt, task);
    for (const { copying } of this.#copying) {
      for (const attempt of copying) {
        add(held, attempt);
        add(started, attempt);
      }
    }
    for (const { waiting, given, sleeper } of this.#pool.all) {
      for (const attempt of waiting) add(held, attempt);
      given.forEach((attempt, i) => {
        add(held, attempt);
        // Start notices are throttled, so the slot's first attempt always counts as started.
        if (i === 0 || attempt.started || attempt === sleeper) add(started, attempt);
      });
    }
  }

  /** Visits every attempt that is on a lane. A slot that has run nothing yet may be waiting for its code. */
  each(visit: (attempt: AssignedAttempt, isFetching: boolean) => void): void {
    for (const { waiting, given, copying, proven } of this.#withAttempts) {
      for (const attempt of waiting) visit(attempt, true);
      for (const attempt of [...given, ...copying]) visit(attempt, !proven && !attempt.started);
    }
  }

  // ── assigning ──────────────────────────────────────────────────────────────────────────

  /** Assigns queued attempts in order until the next one does not fit. */
  dispatch(): void {
    // A slot may call back synchronously. The running loop picks up those changes.
    if (this.#dispatching) return;
    this.#dispatching = true;
    const { orders } = this.#o;
    for (let job = orders.nextJob; job && this.#place(job); job = orders.nextJob);
    this.#dispatching = false;
  }

  #place(job: WorkerJob): boolean {
    const { orders, room, clock, placeShared } = this.#o;
    if (job.descriptor.perSlot !== undefined) return placeShared(job);
    const reference = isReferenceLine(orders.nextInput ?? new Uint8Array());
    if (orders.isMemberNext) return this.#placeMember(job, reference);
    if (room.fits(job.needs)) {
      const idle = this.#pool.idleLane(job);
      const lane = idle ?? this.#pool.startLane(job, orders.nextAttempt);
      if (lane) {
        const share = Math.ceil(orders.size / room.copies(job.needs, this.#o.slotsMax));
        const count = reference || !idle ? 1 : Math.max(share, job.profile.shareMin);
        this.#assign(lane, orders.take(count), reference);
        return true;
      }
    }
    if (reference || room.isOverdrawn || this.#pool.isOverbooked) return false;
    const fed = this.#pool.laneWithRoom(job, clock.now() - stuckMs);
    if (fed) this.#assign(fed, orders.take(Infinity, laneFull - fed.load), false);
    return fed !== undefined;
  }

  /**
   * The members of a gang wait for each other, so each gets its own slot, even while other tasks fill all slots. A gang
   * that alone exceeds the slot limit can never run here.
   */
  #placeMember(job: WorkerJob, reference: boolean): boolean {
    const { orders, room, slotsMax, events } = this.#o;
    if (!room.fits(job.needs)) return false;
    const members = [...this.#pool.all].filter(
      ({ waiting, given }) => (waiting[0] ?? given[0])?.owner === job,
    );
    if (members.length >= slotsMax) {
      const text = `its worker runs at most ${slotsMax} members of a gang. Request more cpu per member to spread them across more workers`;
      const { code } = endReasons.finalError;
      events.ended(orders.take(1).map((member) => endOutcome(member, code, text)));
      return true;
    }
    const idle = this.#o.devices?.areNeededBy(job) ? undefined : this.#pool.idleLane(job);
    const lane = idle ?? this.#pool.startLane(job, orders.nextAttempt);
    if (lane) this.#assign(lane, orders.take(1), reference);
    return lane !== undefined;
  }

  /**
   * Starts the attempt whether it fits or not. If it cannot start, it is returned to the leader, because it could wait
   * forever in the queue.
   */
  borrow(attempt: AssignedAttempt): void {
    const { owner: job, input } = attempt;
    // If its slot drops it, it then goes back to the leader instead of into the queue.
    attempt.recalled = true;
    const lane = this.#o.room.fitsOnLoan(job.needs)
      ? (this.#pool.idleLane(job, true) ?? this.#pool.startLane(job, attempt, true))
      : undefined;
    if (!lane) return this.#o.events.returned(attempt);
    this.#pool.occupy(lane, true);
    this.#assign(lane, [attempt], isReferenceLine(input));
  }

  #assign(lane: Lane, attempts: AssignedAttempt[], reference: boolean): void {
    this.#pool.occupy(lane);
    lane.waiting = attempts;
    if (reference) this.#resolve(lane);
    this.#pass(lane);
  }

  /** Fetches the input of the lane's single waiting attempt. The lane holds its resources meanwhile. */
  #resolve(lane: Lane): void {
    const attempt = lane.waiting[0];
    if (!attempt) return;
    let settled = false;
    const done = (resolved: ResolvedInput): void => {
      if (settled) return;
      settled = true;
      lane.cancelInput = undefined;
      if (lane.waiting[0] !== attempt) return;
      if (resolved.kind === "input") {
        lane.waiting = [{ ...attempt, input: resolved.input }];
        this.#pass(lane);
        return;
      }
      lane.waiting = [];
      this.#o.events.ended([unresolvedOutcome(attempt, resolved)]);
      this.#pool.settle(lane);
    };
    const cancel = this.#o.resolveInput(attempt.job, attempt.input, done);
    if (settled) return;
    lane.cancelInput = () => {
      settled = true;
      cancel();
    };
  }

  #pass(lane: Lane): void {
    if (lane.state !== "ready" || !lane.slot || lane.cancelInput) return;
    if (lane.waiting.length === 0) return;
    lane.pass();
    if (lane.givenCount > 1) this.#watchStuck();
  }

  /** Periodically takes back attempts that are stuck behind a long one. */
  #watchStuck(): void {
    this.#watchTimer ??= this.#o.clock.after(stuckMs, () => {
      this.#watchTimer = undefined;
      const now = this.#o.clock.now();
      for (const lane of this.#pool.all) {
        if (lane.givenCount < 2) continue;
        this.#watchStuck();
        const ranMs = now - lane.movedAt;
        if (ranMs < stuckMs || lane.dropping || lane.state !== "ready") continue;
        lane.given[0]?.owner.profile.slow(ranMs * 1_000);
        lane.drop();
      }
    });
  }

  // ── slot events ────────────────────────────────────────────────────────────────────────

  #ready(lane: Lane): void {
    if (lane.state !== "starting") return;
    lane.state = "ready";
    this.#pass(lane);
    if (!lane.busy) this.#pool.settle(lane);
    this.#o.events.changed();
  }

  #started(lane: Lane, given: SlotAttempt): void {
    const found = lane.find(given);
    if (!found || found.started) return;
    found.started = true;
    this.#o.events.started(found);
  }

  /** Frees the lane for the next attempt, while this one's result gets its second copy. */
  #ran(lane: Lane, given: SlotAttempt): void {
    const found = lane.end(given);
    if (!found) return;
    lane.copying.push(found);
    lane.proven = true;
    this.#copying.add(lane);
    this.#o.events.copying(found, lane);
    this.#pool.settle(lane);
    this.#o.events.changed();
  }

  #outcomes(lane: Lane, outcomes: readonly SlotOutcome[]): void {
    const own: SlotOutcome[] = [];
    const runs = new RunTimes();
    for (const outcome of outcomes) {
      const found = lane.end(outcome.given);
      if (!found) continue;
      own.push(outcome);
      if (outcome.facts?.cache?.origin) continue;
      if (outcome.code === 0 || outcome.micros > 0) runs.add(found.owner.profile, outcome.micros);
    }
    runs.flush();
    if (own.length < outcomes.length) {
      // A duplicate outcome, or an outcome for a dropped attempt, must never reach the leader.
      this.#o.log.error("a slot reported attempts that were not assigned to it", { slot: lane.id });
    }
    if (own.length === 0) return;
    if (lane.copying.length === 0) this.#copying.delete(lane);
    lane.movedAt = this.#o.clock.now();
    lane.proven = true;
    this.#pool.slotWorked();
    this.#o.events.ended(own);
    this.#pool.settle(lane);
    this.#o.events.changed();
  }

  #dropped(lane: Lane, attempts: readonly SlotAttempt[]): void {
    if (!lane.dropped() && attempts.length > 0 && lane.state === "ready") {
      // The slot is about to exit (recycled or crashed), so it would drop any further attempts too.
      lane.state = "stopping";
      lane.gaveUp = true;
      lane.slot?.stop(false);
    }
    const found = attempts.flatMap((given) => lane.end(given) ?? []);
    if (lane.gaveUp && this.#pool.keepsFailing)
      for (const attempt of found) attempt.recalled = true;
    this.#backToQueue(found);
    this.#pool.settle(lane);
    this.#o.events.changed();
  }

  #exited(lane: Lane, reason: string): void {
    if (lane.state === "gone") return;
    const { events, log } = this.#o;
    const known = this.#pool.remove(lane);
    const starting = lane.state === "starting";
    lane.state = "gone";
    if (!known) return;
    const unstarted = lane.takeWaiting();
    // The slot never reported these attempts. They may have run, so they must not start again.
    const silent = lane.takeGiven();
    const failed = !lane.proven && (starting || lane.gaveUp || lane.holds !== undefined);
    if (silent.length > 0) {
      const text = `its slot exited: ${reason}`;
      const { code } = endReasons.crashed;
      events.ended(silent.map((attempt) => endOutcome(attempt, attempt.cancelCode ?? code, text)));
    }
    if (failed) {
      const waitMs = this.#pool.slotFailed(reason);
      log.warn("slot exited before running any task", { slot: lane.id, reason, waitMs });
      if (this.#pool.keepsFailing) for (const attempt of unstarted) attempt.recalled = true;
    }
    this.#backToQueue(unstarted);
    this.#pool.settle(lane);
    events.changed();
  }

  /** Sends unstarted attempts back to the front of the queue, or to the leader. */
  #backToQueue(attempts: readonly AssignedAttempt[]): void {
    const again = attempts.filter((attempt) => {
      if (attempt.cancelCode !== undefined) {
        this.#o.events.ended([endOutcome(attempt, unstartedCode(attempt.cancelCode))]);
        return false;
      }
      if (!this.givingBack && !attempt.recalled) return true;
      this.#o.events.returned(attempt);
      return false;
    });
    this.#o.orders.pushFront(again);
  }

  // ── recall and cancel ──────────────────────────────────────────────────────────────────

  /** Recalls up to `count` unstarted attempts of a job. */
  recall(job: WorkerJob, count: number): void {
    let left = count;
    for (const lane of [...this.#pool.all].toReversed()) {
      if (left === 0) return;
      if (lane.job.slotKey === job.slotKey) left -= this.#recallFrom(lane, left, job);
    }
  }

  /** Recalls all unstarted attempts. */
  recallAll(): void {
    for (const lane of this.#pool.all) this.#recallFrom(lane, Number.POSITIVE_INFINITY);
  }

  /** The slot drops all of its unstarted attempts. Those that were not recalled go to the front of the queue. */
  #recallFrom(lane: Lane, count: number, job?: WorkerJob): number {
    const isWanted = ({ owner, recalled, cancelCode }: AssignedAttempt) =>
      (job === undefined || owner === job) && !recalled && cancelCode === undefined;
    // An attempt stays in `waiting` only if its lane has no other attempt.
    if (lane.waiting.some(isWanted)) {
      const unstarted = lane.takeWaiting();
      for (const attempt of unstarted) this.#o.events.returned(attempt);
      this.#pool.settle(lane);
      return unstarted.length;
    }
    const asked = lane.given.filter((attempt, i) => i > 0 && isWanted(attempt)).slice(-count);
    for (const attempt of asked) attempt.recalled = true;
    if (asked.length > 0) lane.drop();
    return asked.length;
  }

  /** Cancels the attempts in `range` that are on lanes. */
  cancel(job: WorkerJob, range: AttemptRange, code: number): void {
    for (const lane of this.#withAttempts) {
      if (lane.job.slotKey === job.slotKey) this.#cancelOn(lane, range, { code });
    }
  }

  /** Cancels all attempts. `now` skips the grace period, even for attempts cancelled earlier. */
  cancelAll(code: number, now: boolean): void {
    for (const lane of this.#withAttempts) this.#cancelOn(lane, undefined, { code, now });
  }

  get #withAttempts(): Iterable<Lane> {
    return this.#copying.size > 0 ? new Set([...this.#pool.all, ...this.#copying]) : this.#pool.all;
  }

  #cancelOn(lane: Lane, range: AttemptRange | undefined, { code, now }: Cancel): void {
    const hit = (attempt: SlotAttempt): boolean => range === undefined || isIn(range, attempt);
    const unstarted = lane.waiting.filter(hit);
    if (unstarted.length > 0) {
      lane.waiting = lane.takeWaiting().filter((attempt) => !hit(attempt));
      this.#o.events.ended(unstarted.map((attempt) => endOutcome(attempt, unstartedCode(code))));
      this.#pool.settle(lane);
    }
    for (const attempt of [...lane.copying, ...lane.given].filter(hit)) {
      if (attempt.cancelCode !== undefined && !now) continue;
      attempt.cancelCode ??= code;
      lane.slot?.cancel(attempt, attempt.cancelCode, now ? 0 : attempt.job.killGraceMs);
    }
  }

  stop(): void {
    this.#watchTimer?.();
    this.#pool.stop();
  }
}
