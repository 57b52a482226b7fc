// Drains the worker and decides when it may exit.
//
// A drain returns unstarted attempts, and lets the rest finish or hands them over between two steps.
// The leader can start a drain and cancel it. A drain that the worker starts itself (on a signal) cannot be
// cancelled. An unhealthy worker also returns unstarted attempts until it recovers, but it does not exit.
//
// Before it exits, a worker also waits until its blobs have enough copies elsewhere (B11), unless its disk is known to
// be persistent.
//
// Running replicas stay until the leader has started others and cancels them, or until the deadline.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";

/** The unfinished work that delays an exit. */
export interface UnfinishedWork {
  /** Attempts that have not ended. */
  readonly held: number;
  /** Some outcomes are not in a numbered report yet. */
  readonly pending: boolean;
  /** Reports that no leader has recorded. */
  readonly unrecorded: number;
  /** Some unrecorded reports refer to stored results that may exist only here. */
  readonly keepsResults: boolean;
  /** The leader has not said yet that the blobs here have enough copies elsewhere. */
  readonly keepsBlobs: boolean;
  /** Grows while blobs are sent or received. */
  readonly movedBytes: number;
  readonly hasLeader: boolean;
  readonly hasReplicas: boolean;
  /** A slot has not yet sent its follow-up report on a suspended function. */
  readonly owesFollowUps: boolean;
  /** A process of the app is cleaning up. It may still enqueue jobs, so the worker must stay registered. */
  readonly isAppStopping: boolean;
}

export interface LeavingOptions {
  readonly clock: Clock;
  readonly leftovers: () => UnfinishedWork;
  /** Starts or stops returning unstarted attempts. */
  readonly giveBack: (on: boolean) => void;
  /** Starts or stops ending attempts between two steps. */
  readonly handOver: (on: boolean) => void;
  /** Cancels the running attempts. */
  readonly kill: () => void;
  /** Cancels the running replicas. */
  readonly stopReplicas: () => void;
  readonly end: (reason: string) => void;
}

export interface DrainRequest {
  readonly exit: boolean;
  /** The worker started this drain, not the leader. */
  readonly own: boolean;
  /** Running attempts are killed after this time. 0 means never. */
  readonly deadlineMs: number;
  readonly reason: string;
  /** The worker's own drain leaves the blobs on its disk, and does not wait for copies. */
  readonly leavesBlobs?: boolean;
}

/** How long a leaving worker waits for a leader to record its last reports. */
const leaveMs = 5_000;
/** How many times it waits that long while a leader is connected. */
const waitsMax = 6;
/**
 * A slot responds immediately unless a task blocks it. Without its response, the leader wakes the suspended tasks
 * later.
 */
const followUpsMs = 3_000;
/** A leader confirms a drain within one commit. Without that, attempts that are still in transit count as lost. */
const confirmationMs = 1_000;
/** The leader needs some time to confirm even existing copies, so the wait for copies is never shorter than this. */
const copiesMsMin = 3_000;
/** A long grace period is meant for tasks. If no blob data moves for this long, there is no leader or no receiver. */
const copiesStalledMs = 60_000;

export class WorkerDrain {
  readonly #o: LeavingOptions;
  #wish: DrainRequest | undefined;
  #deadline: CancelTimer | undefined;
  #until = 0;
  #ownSince = 0;
  #waiting: CancelTimer | undefined;
  #alone: CancelTimer | undefined;
  #followUpTimer: CancelTimer | undefined;
  /** Set while the leader may not know of the worker's own drain, and so may still assign attempts. */
  #confirmationTimer: CancelTimer | undefined;
  #copiesTimer: CancelTimer | undefined;
  #hasGivenUpCopies = false;
  #waits = 0;
  #ended = false;
  #isUnhealthy = false;
  #isOverdue = false;

  constructor(options: LeavingOptions) {
    this.#o = options;
  }

  get draining(): boolean {
    return this.#wish !== undefined;
  }

  /** False for a cordon, which only keeps new work away. */
  get handsOver(): boolean {
    return this.#wish !== undefined && (this.#wish.exit || this.#wish.deadlineMs > 0);
  }

  /** Whether the worker has stopped accepting and starting attempts. */
  get rests(): boolean {
    return this.draining || this.#isUnhealthy;
  }

  /** Sets whether the worker is unable to start slots. */
  setUnhealthy(on: boolean): void {
    this.#isUnhealthy = on;
    this.#o.giveBack(this.rests);
  }

  /** The worker's own drain with its remaining time, as reported to the leader. */
  get own(): { readonly deadlineMs: number; readonly handsOverBlobs: boolean } | undefined {
    if (this.#wish?.own !== true) return undefined;
    return { deadlineMs: this.timeLeftMs ?? 0, handsOverBlobs: this.#wish.leavesBlobs !== true };
  }

  /** Undefined without a drain or a deadline. */
  get timeLeftMs(): number | undefined {
    if (!this.#wish || !this.#deadline) return undefined;
    return Math.max(1, Math.ceil(this.#until - this.#o.clock.now()));
  }

  begin(wish: DrainRequest): void {
    const { clock } = this.#o;
    if (!wish.own) this.stopAwaitingConfirmation();
    else if (!this.#wish)
      this.#confirmationTimer = clock.after(confirmationMs, () => {
        this.stopAwaitingConfirmation();
        this.check();
      });
    const own = this.#wish?.own === true ? this.#wish : undefined;
    if (wish.own && !own) this.#ownSince = clock.now();
    // The leader repeats a cordon at each registration, which must not lift the deadline of a shutdown.
    if (own && !wish.exit && wish.deadlineMs === 0) return;
    this.#wish = own ? { ...own, deadlineMs: wish.deadlineMs } : wish;
    this.#deadline?.();
    this.#isOverdue = false;
    this.#until = clock.now() + wish.deadlineMs;
    this.#deadline =
      wish.deadlineMs > 0 ? clock.after(wish.deadlineMs, () => this.#expire()) : undefined;
    this.#o.giveBack(true);
    this.#o.handOver(this.handsOver);
    if (this.#o.leftovers().owesFollowUps)
      this.#followUpTimer ??= clock.after(followUpsMs, () => this.#stopAwaitingFollowUps());
  }

  stopAwaitingConfirmation(): void {
    this.#confirmationTimer?.();
    this.#confirmationTimer = undefined;
  }

  #stopAwaitingFollowUps(): void {
    this.#followUpTimer = undefined;
    this.check();
  }

  #expire(): void {
    this.#isOverdue = true;
    this.#o.kill();
    this.check();
  }

  /** Cancels a drain that the leader started. */
  off(): void {
    if (this.#wish?.own === true) return;
    this.#wish = undefined;
    this.#deadline?.();
    this.#o.giveBack(this.#isUnhealthy);
    this.#o.handOver(false);
  }

  /** Exits if nothing is left. Call this whenever an attempt ends, a report is recorded or a process of the app exits. */
  check(): void {
    if (this.#wish?.own === true) this.#watchLeader();
    if (this.#wish?.own === true && !this.#ended) this.#watchCopies();
    if (!this.#done) return;
    const { unrecorded, isAppStopping } = this.#o.leftovers();
    if (isAppStopping) return;
    if (unrecorded === 0) return this.end();
    this.#waiting ??= this.#o.clock.after(leaveMs, () => {
      this.#waiting = undefined;
      if (!this.#done) return;
      if (this.#mayWait) this.check();
      else this.end();
    });
  }

  /** A replica never ends by itself, so without a leader to cancel it the worker would never exit. */
  #watchLeader(): void {
    const { hasLeader, hasReplicas } = this.#o.leftovers();
    if (hasReplicas && !hasLeader && !this.#ended) {
      this.#alone ??= this.#o.clock.after(limits.replicasAloneMs, () => this.#o.stopReplicas());
      return;
    }
    this.#alone?.();
    this.#alone = undefined;
  }

  /** Ends the wait for copies in the worker's own drain. */
  giveUpCopies(): void {
    this.#hasGivenUpCopies = true;
  }

  #watchCopies(): void {
    const { clock, leftovers } = this.#o;
    const { held, movedBytes } = leftovers();
    if (this.#copiesTimer || held > 0 || !this.#awaitsCopies) return;
    const earlyMs = this.#ownSince + copiesMsMin - clock.now();
    this.#copiesTimer = clock.after(earlyMs > 0 ? earlyMs : copiesStalledMs, () => {
      this.#copiesTimer = undefined;
      if (earlyMs <= 0 && leftovers().movedBytes === movedBytes) this.giveUpCopies();
      this.check();
    });
  }

  get #awaitsCopies(): boolean {
    if (!this.#o.leftovers().keepsBlobs) return false;
    if (this.#wish?.own !== true) return !this.#isOverdue;
    if (this.#wish.leavesBlobs || this.#hasGivenUpCopies) return false;
    return !this.#isOverdue || this.#o.clock.now() < this.#ownSince + copiesMsMin;
  }

  /** A connected leader will record the reports. Without one, the spool keeps them. */
  get #mayWait(): boolean {
    const { hasLeader, keepsResults } = this.#o.leftovers();
    // If this machine is removed, its stored results are lost and the tasks must run again. So wait for them
    // until the drain's deadline, as for running attempts.
    if (keepsResults && this.#isInTime) return true;
    return hasLeader && ++this.#waits < waitsMax;
  }

  get #isInTime(): boolean {
    return this.#deadline === undefined || this.#o.clock.now() < this.#until;
  }

  get #done(): boolean {
    if (this.#wish?.exit !== true || this.#ended) return false;
    const { held, pending, owesFollowUps, hasLeader } = this.#o.leftovers();
    if (hasLeader && this.#confirmationTimer) return false;
    if (owesFollowUps && this.#followUpTimer) return false;
    if (this.#awaitsCopies) return false;
    return held === 0 && !pending;
  }

  /** Exits now, even if work is left. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#deadline?.();
    this.#waiting?.();
    this.#alone?.();
    this.#followUpTimer?.();
    this.#confirmationTimer?.();
    this.#copiesTimer?.();
    const { unrecorded } = this.#o.leftovers();
    const left = unrecorded === 0 ? "" : `; ${unrecorded} reports remain in the spool`;
    this.#o.end(`${this.#wish?.reason ?? "ended"}${left}`);
  }
}
