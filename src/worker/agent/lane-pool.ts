// The set of lanes: which slot to reuse, when to start one, and when to stop one.
//
// - A lane holds its job's amounts while it has any attempt, even a cancelled one. A lane starts work only
//   if they are free. Attempts queued on a busy lane hold nothing extra.
// - A lane whose attempt sleeps lends its cpu and memory, and does not count for `slotsMax`. It takes them
//   back before it releases them, so nothing is freed twice.
// - An idle slot stays warm until it times out or a new slot needs its resources. Small idle slots and the app's
//   idle slots are not stopped to free cpu, so tasks of several files can alternate without a new process for each job.
// - The app's last idle slot never times out, so the app's timers and connections outlast a quiet period.
// - After a slot exits without running anything, further starts are delayed with exponential backoff.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { mixesInProcess } from "../../protocol/compute/mixing.ts";
import { awakeSlotsMax } from "../../protocol/compute/process-limit.ts";
import { lacksOpenFiles } from "../open-files.ts";
import type { Executor, SlotHandlers } from "../slots/executor.ts";
import type { NeedList, WorkerResources } from "./amounts.ts";
import type { Lease, FirstAttempt, DevicePool } from "./devices.ts";
import type { WorkerJob } from "./jobs.ts";
import { type AssignedAttempt, Lane } from "./lane.ts";
import { laneFull } from "./profile.ts";

export interface LanePoolOptions {
  readonly clock: Clock;
  readonly executor: Executor;
  readonly room: WorkerResources;
  readonly devices?: DevicePool | undefined;
  /** The maximum number of slot processes that are awake, however small their needs. */
  readonly slotsMax: number;
  /** The maximum including those whose attempts sleep, as far as the limit on open files allows. */
  readonly processesMax?: number | undefined;
  readonly handlersOf: (lane: Lane) => SlotHandlers;
  /** Called when the backoff is over and a slot may start again. */
  readonly onRetry: () => void;
}

const idleStopMs = 300_000;
/** After this many consecutive slots exit without running anything, attempts return to the leader. */
const failuresMax = 5;
const startRetryMs = 100;
/**
 * An idle slot that uses less private memory than this counts as small. Small slots may take an eighth of the worker's
 * memory.
 */
const smallMiB = 64;
const smallShare = 1 / 8;
/** The share of the worker's memory that the app's idle slots may take, and the assumed size of an unmeasured one. */
const appShare = 1 / 4;
const appBytesGuess = 256 * 2 ** 20;

export class LanePool {
  /** The slots that are booked for shared attempts. Their lanes are in the pool only while they are idle. */
  sharedSlots = 0;
  /** The attempts that have borrowed the permit of an attempt that waits for them. */
  readonly borrowers = new Set<string>();
  readonly #o: LanePoolOptions;
  readonly #lanes = new Map<number, Lane>();
  /** Ready lanes without attempts, the longest idle first. */
  readonly #idle = new Set<Lane>();
  readonly #asleep = new Set<Lane>();
  #lastId = 0;
  #failures = 0;
  #startAfter = Number.NEGATIVE_INFINITY;
  #idleTimer: CancelTimer | undefined;
  #startTimer: CancelTimer | undefined;

  constructor(options: LanePoolOptions) {
    this.#o = options;
  }

  get all(): Iterable<Lane> {
    return this.#lanes.values();
  }

  get asleep(): ReadonlySet<Lane> {
    return this.#asleep;
  }

  get #awakeCount(): number {
    return this.#lanes.size - this.#asleep.size + this.sharedSlots;
  }

  get #awakeMax(): number {
    const { slotsMax, processesMax = Infinity } = this.#o;
    return Math.min(slotsMax, awakeSlotsMax(processesMax - this.#asleep.size));
  }

  /** The count can exceed the limit when sleeping lanes wake. */
  get hasFreeSlot(): boolean {
    return this.#awakeCount - this.#idle.size < this.#awakeMax;
  }

  /** Whether borrowers take the worker beyond its capacity. No other attempt may then join their slots. */
  get isOverbooked(): boolean {
    if (this.borrowers.size === 0) return false;
    return this.#o.room.isOverdrawn || this.#awakeCount - this.#idle.size > this.#awakeMax;
  }

  get slots(): { readonly slots: number; readonly busy: number } {
    return { slots: this.#lanes.size, busy: this.#lanes.size - this.#idle.size };
  }

  // ── finding a lane ─────────────────────────────────────────────────────────────────────

  /** The most recently used idle lane that can serve this job. */
  idleLane(job: WorkerJob, borrows = false): Lane | undefined {
    if (!this.hasFreeSlot && !borrows) return undefined;
    let found: Lane | undefined;
    for (const lane of this.#idle) {
      if (lane.job.slotKey === job.slotKey && !lane.wouldHoldUp(job)) found = lane;
    }
    return found;
  }

  /**
   * The least loaded busy lane that can serve this job, if it is at most half full and has made progress since
   * `movedSince`.
   */
  laneWithRoom(job: WorkerJob, movedSince: number): Lane | undefined {
    if (job.profile.weight > laneFull / 2) return undefined;
    let found: Lane | undefined;
    for (const lane of this.#lanes.values()) {
      if (lane.load > laneFull / 2 || lane.movedAt <= movedSince) continue;
      if (lane.job.slotKey !== job.slotKey || !lane.holds || lane.sleeper) continue;
      if (lane.state !== "ready" || lane.dropping || lane.waiting.length > 0) continue;
      if (lane.isSingleUse || lane.wouldHoldUp(job)) continue;
      if (!found || lane.load < found.load) found = lane;
    }
    return found;
  }

  /** Starts a slot, stopping idle ones to make room. Returns undefined if none can start now. */
  startLane(job: WorkerJob, first: FirstAttempt | undefined, borrows = false): Lane | undefined {
    const isMember = first?.round !== undefined;
    const { executor } = this.#o;
    const slotsMax = this.#awakeMax;
    if (!this.mayStart()) return undefined;
    this.makeRoom(job.needs);
    while (this.#idle.size > 0 && this.#awakeCount >= slotsMax) this.#stopLongestIdle();
    if (this.#awakeCount >= slotsMax && !isMember && !borrows) return undefined;
    const lease = first && this.lease(job, first);
    if (lease === "held") return undefined;
    const lane = new Lane(this.newSlotId(), job);
    lane.lease = lease;
    // A gang member's devices are chosen for one round. Processes that a command leaves running must exit before the next
    // command starts.
    lane.isSingleUse = lease !== undefined && (isMember || job.descriptor.code.kind === "command");
    this.#lanes.set(lane.id, lane);
    lane.slot = (lease?.around(executor) ?? executor).start(
      job.descriptor,
      lane.id,
      this.#o.handlersOf(lane),
    );
    return this.#lanes.has(lane.id) ? lane : undefined;
  }

  /** Leases the devices of a new slot, and stops idle slots for them. Returns undefined if the job needs none. */
  lease(job: WorkerJob, first: FirstAttempt): Lease | "held" | undefined {
    const { devices } = this.#o;
    if (!devices?.areNeededBy(job)) return undefined;
    const stopIdle = (kind: string) => {
      const lane = [...this.#idle].find(({ lease }) => lease?.names[kind]);
      if (lane) this.#stop(lane);
      return lane !== undefined;
    };
    return devices.lease(job, first, stopIdle) ?? "held";
  }

  /** False during the backoff, after which `onRetry` is called. */
  mayStart(): boolean {
    const isEarly = this.#o.clock.now() < this.#startAfter;
    if (isEarly) this.#tryLater();
    return !isEarly;
  }

  /** Stops idle slots to make room for a shared slot whose amounts are already booked. */
  makeRoomForBooked(needs: NeedList): void {
    this.makeRoom(needs.map(([name]) => [name, 0]));
    while (this.#idle.size > 0 && this.#awakeCount > this.#awakeMax) this.#stopLongestIdle();
  }

  newSlotId(): number {
    return ++this.#lastId;
  }

  /** Stops idle slots until these needs fit beside the rest. An idle process may still hold a GPU. */
  makeRoom(needs: NeedList): void {
    const { room } = this.#o;
    const held = needs.filter(([name]) => name !== "cpu");
    while (this.#idle.size > 0 && !room.fitsBesideWarm(held)) this.#stopLongestIdle();
    if (room.fitsBesideWarm(needs)) return;
    // Most tasks declare only cpu, so it also serves as a proxy for their memory.
    const smallMax = Math.floor(((room.capacityOf("memory") / 1_000) * smallShare) / smallMiB);
    const small = [...this.#idle].filter(
      ({ slot }) => (slot?.ownBytes ?? Infinity) < smallMiB * 2 ** 20,
    );
    const kept = new Set([...small.toReversed().slice(0, smallMax), ...this.#keptForApp()]);
    // The cpu of the kept slots counts as free. Otherwise they would cause every larger idle slot to be stopped.
    const cpu = [...kept].reduce((left, { job }) => left - cpuOf(job.needs), cpuOf(needs));
    for (const lane of this.#idle) {
      if (!kept.has(lane) && !room.fitsBesideWarm([["cpu", cpu]])) this.#stop(lane);
    }
  }

  /** An app can take seconds to load, so one idle slot of each kind stays, as far as memory allows. */
  #keptForApp(): Iterable<Lane> {
    const kept = new Map<string, Lane>();
    let bytesLeft = (this.#o.room.capacityOf("memory") / 1_000) * 2 ** 20 * appShare;
    for (const lane of [...this.#idle].filter(isOfApp).toReversed()) {
      const { descriptor, shareKey, slotKey } = lane.job;
      // `makeRoom` has already counted the memory of a slot that has a limit.
      const [key, bytes] = mixesInProcess(descriptor)
        ? [shareKey, lane.slot?.ownBytes ?? appBytesGuess]
        : [slotKey, 0];
      if (kept.has(key) || bytes > bytesLeft) continue;
      kept.set(key, lane);
      bytesLeft -= bytes;
    }
    return kept.values();
  }

  /** A timer may fire slightly early. In that case this is simply called again. */
  #tryLater(): void {
    const { clock, onRetry } = this.#o;
    this.#startTimer ??= clock.after(Math.max(1, this.#startAfter - clock.now()), () => {
      this.#startTimer = undefined;
      onRetry();
    });
  }

  // ── busy and idle ──────────────────────────────────────────────────────────────────────

  /** Makes a lane hold its amounts, unless it is already busy. */
  occupy(lane: Lane, borrows = false): void {
    if (lane.holds) return;
    const { job } = lane;
    const { room, clock } = this.#o;
    if (this.#idle.delete(lane)) room.cool(job.needs);
    if (borrows) room.borrow(job.needs);
    else room.take(job.needs);
    lane.holds = job.needs;
    lane.movedAt = clock.now();
  }

  sleep(lane: Lane, sleeper: AssignedAttempt): void {
    this.wake(lane);
    lane.sleeper = sleeper;
    this.#asleep.add(lane);
    this.#o.room.lend(lane.job.needs);
    lane.slot?.sleep?.(sleeper, true);
  }

  /** The attempt resumes immediately, even if its amounts are in use. */
  wake(lane: Lane): void {
    const { sleeper } = lane;
    if (!sleeper) return;
    lane.sleeper = undefined;
    this.#asleep.delete(lane);
    this.#o.room.takeBack(lane.job.needs);
    lane.slot?.sleep?.(sleeper, false);
  }

  /** Releases the amounts of a lane that has no attempts left, and marks it idle. */
  settle(lane: Lane): void {
    if (lane.sleeper && !lane.given.includes(lane.sleeper)) this.wake(lane);
    if (lane.busy) return;
    const { room, clock } = this.#o;
    if (lane.holds) {
      room.release(lane.holds);
      lane.holds = undefined;
    }
    if (lane.state !== "ready" || this.#idle.has(lane)) return;
    if (lane.isSingleUse) return this.#stop(lane);
    lane.movedAt = clock.now();
    this.#idle.add(lane);
    room.warm(lane.job.needs);
    this.#idleTimer ??= clock.after(idleStopMs, () => this.#stopIdle());
  }

  /** Adds the idle lane of a shared slot to the pool, until the lane is removed. */
  keepWarm(lane: Lane): void {
    this.#lanes.set(lane.id, lane);
    this.settle(lane);
  }

  #stopIdle(): void {
    this.#idleTimer = undefined;
    const { clock } = this.#o;
    const resident = [...this.#idle].findLast(isOfApp);
    for (const lane of this.#idle) {
      if (lane === resident) continue;
      const leftMs = lane.movedAt + idleStopMs - clock.now();
      if (leftMs > 0) {
        this.#idleTimer = clock.after(leftMs, () => this.#stopIdle());
        return;
      }
      this.#stop(lane);
    }
  }

  #stopLongestIdle(): void {
    const [lane] = this.#idle;
    if (lane) this.#stop(lane);
  }

  #stop(lane: Lane): void {
    // The lane gets no more attempts, so it stops counting before its process exits.
    this.remove(lane);
    lane.state = "stopping";
    lane.lease?.ending();
    lane.slot?.stop(false);
  }

  // ── exits and failures ─────────────────────────────────────────────────────────────────

  /** Returns false if the lane was already removed. */
  remove(lane: Lane): boolean {
    if (this.#idle.delete(lane)) this.#o.room.cool(lane.job.needs);
    return this.#lanes.delete(lane.id);
  }

  /** Counts a slot that exited without running anything. Returns the delay before the next start. */
  slotFailed(reason: string): number {
    // Idle slots would otherwise hold their file descriptors for minutes.
    if (lacksOpenFiles(reason)) for (const lane of this.#idle) this.#stop(lane);
    const waitMs = Math.min(5_000, startRetryMs * 2 ** ++this.#failures);
    this.#startAfter = this.#o.clock.now() + waitMs;
    return waitMs;
  }

  slotWorked(): void {
    this.#failures = 0;
  }

  get keepsFailing(): boolean {
    return this.#failures >= failuresMax;
  }

  /** Stops all slots and kills running attempts. */
  stop(): void {
    this.#idleTimer?.();
    this.#startTimer?.();
    for (const lane of this.#lanes.values()) lane.slot?.stop(true);
  }
}

/** A slot that holds a device does not count, because the device should become free. */
function isOfApp({ job, lease }: Lane): boolean {
  return job.descriptor.code.kind === "app" && !lease;
}

function cpuOf(needs: NeedList): number {
  return needs.find(([name]) => name === "cpu")?.[1] ?? 0;
}
