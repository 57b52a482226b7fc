// A lane is one slot plus the unfinished attempts assigned to it.
//
// `waiting` attempts have not reached the slot, because it is starting or an input is being fetched. `given`
// attempts are with the slot, and the first of them is probably running. They may belong to any jobs with the
// lane's `slotKey`.

import type { AttemptRange } from "../../protocol/messages.ts";
import type { Round } from "../../protocol/messages.ts";
import { endReason, endReasons, type TaskError } from "../../protocol/model.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import type { ResolvedInput } from "../payloads/inputs.ts";
import {
  type DeviceLease,
  type Slot,
  type SlotAttempt,
  type SlotOutcome,
  uploadsMax,
} from "../slots/executor.ts";
import type { NeedList } from "./amounts.ts";
import type { WorkerJob } from "./jobs.ts";

export type LaneState = "starting" | "ready" | "stopping" | "gone";

export class Lane {
  readonly id: number;
  /** The job that the slot was started for. All its attempts have the same `slotKey` and `needs`. */
  readonly job: WorkerJob;
  state: LaneState = "starting";
  slot: Slot | undefined;
  lease: DeviceLease | undefined;
  /** The slot stops after one attempt. */
  isSingleUse = false;
  waiting: AssignedAttempt[] = [];
  /** Attempts that have run, and whose results are being copied. They hold no resources (N2). */
  readonly copying: AssignedAttempt[] = [];
  /** Aborts the input fetch of the waiting attempt. */
  cancelInput: (() => void) | undefined;
  /** When the slot last got work while idle, or last ended an attempt. */
  movedAt = 0;
  /** The slot dropped attempts without being asked. */
  gaveUp = false;
  /** The slot has finished an attempt, so it is known to work. */
  proven = false;
  /** The resources that the lane holds, or undefined while it has no attempts. */
  holds: NeedList | undefined;
  /** The attempt that waits for a child. The lane lends the cpu and memory in `holds` meanwhile. */
  sleeper: AssignedAttempt | undefined;
  #given: AssignedAttempt[] = [];
  #head = 0;
  #load = 0;
  #stalled = 0;
  #unansweredDrops = 0;
  /** The last drop request is unanswered, and covers all attempts that the slot has. */
  #isDroppingAll = false;

  constructor(id: number, job: WorkerJob) {
    this.id = id;
    this.job = job;
  }

  get busy(): boolean {
    return this.waiting.length > 0 || this.givenCount > 0;
  }

  get givenCount(): number {
    return this.#given.length - this.#head;
  }

  /** The sum of the weights of the attempts with the slot. */
  get load(): number {
    return this.#load;
  }

  /** A drop request is unanswered. Nothing more is queued behind the running attempt until it is. */
  get dropping(): boolean {
    return this.#unansweredDrops > 0;
  }

  /** The attempts with the slot, oldest first. */
  get given(): readonly AssignedAttempt[] {
    if (this.#head > 0) {
      this.#given = this.#given.slice(this.#head);
      this.#head = 0;
    }
    return this.#given;
  }

  /** Whether this job would wait in the slot, behind copies of another job's results or behind a failing store. */
  wouldHoldUp(job: WorkerJob): boolean {
    if (this.copying.length < uploadsMax) return false;
    return this.#stalled > 0 || this.copying.some(({ owner }) => owner !== job);
  }

  /**
   * Records whether a result is waiting for a failing store. Attempts queued in a full slot would hold resources
   * needlessly.
   */
  stall(given: SlotAttempt, on: boolean): void {
    this.#stalled += on ? 1 : -1;
    this.slot?.stall?.(given, on);
    if (on && this.copying.length >= uploadsMax && this.givenCount > 0) this.drop();
  }

  /** Asks the slot for the attempts that have not started. Many recalls at once share one request. */
  drop(): void {
    if (this.#isDroppingAll) return;
    this.#isDroppingAll = true;
    this.#unansweredDrops++;
    this.slot?.drop();
  }

  /** Notes that the slot has dropped attempts. Returns whether it was asked to. */
  dropped(): boolean {
    if (this.#unansweredDrops === 0) return false;
    if (--this.#unansweredDrops === 0) this.#isDroppingAll = false;
    return true;
  }

  /** Hands the waiting attempts to the slot. */
  pass(): void {
    const attempts = this.waiting;
    this.waiting = [];
    if (this.#head > 1_024) void this.given;
    this.#isDroppingAll = false;
    for (const attempt of attempts) {
      this.#given.push(attempt);
      this.#load += attempt.weight;
    }
    this.slot?.give(attempts);
  }

  find(given: SlotAttempt): AssignedAttempt | undefined {
    const first = this.#given[this.#head];
    return first === given ? first : this.given.find((one) => one === given);
  }

  /** Like `find`, but also among the attempts whose results are being copied. */
  findAny(given: SlotAttempt): AssignedAttempt | undefined {
    return this.find(given) ?? this.copying.find((one) => one === given);
  }

  /** Takes an attempt that ended or was dropped; undefined when the slot does not have it. */
  end(given: SlotAttempt): AssignedAttempt | undefined {
    const found = this.find(given);
    if (!found) return this.#endCopying(given);
    this.#load -= found.weight;
    if (found === this.#given[this.#head]) this.#head++;
    else this.#given.splice(this.#given.indexOf(found), 1);
    if (this.#head === this.#given.length) {
      this.#given = [];
      this.#head = 0;
    }
    return found;
  }

  #endCopying(given: SlotAttempt): AssignedAttempt | undefined {
    const at = this.copying.findIndex((one) => one === given);
    return at < 0 ? undefined : this.copying.splice(at, 1)[0];
  }

  /** Takes everything the slot has. */
  takeGiven(): AssignedAttempt[] {
    const given = [...this.given];
    this.#given = [];
    this.#load = 0;
    return given;
  }

  takeWaiting(): AssignedAttempt[] {
    this.cancelInput?.();
    this.cancelInput = undefined;
    const waiting = this.waiting;
    this.waiting = [];
    return waiting;
  }
}

/**
 * An attempt assigned to a slot. It is created once and always has the same shape: at 100,000 attempts per
 * second, copying it with a spread would cost more than the rest of the agent.
 */
export interface AssignedAttempt extends SlotAttempt {
  readonly owner: WorkerJob;
  /** The attempt's expected run time, as a share of `laneFull`. */
  readonly weight: number;
  readonly suspectPerSlot: number | undefined;
  /** The slot reported that the attempt is running. */
  started: boolean;
  /** Activity that has not been reported to the leader yet. */
  hasPrinted: boolean;
  hasAdvanced: boolean;
  /** The number of transfers (fetches or stores by the worker) that its slot is waiting for. */
  transfers: number;
  /** If the slot drops the attempt, it returns to the leader instead of the queue. */
  recalled: boolean;
  /** The end reason, once the attempt has been cancelled. */
  cancelCode: number | undefined;
}

export function assigned(
  { job: owner, attempt, fence, round, suspectPerSlot, failures, origin, hasHistory }: Assignment,
  task: number,
  input: Uint8Array,
  weight: number,
): AssignedAttempt {
  return {
    job: owner.descriptor,
    task,
    attempt,
    fence,
    input,
    round,
    failures,
    origin,
    hasHistory,
    owner,
    weight,
    suspectPerSlot,
    started: false,
    hasPrinted: false,
    hasAdvanced: false,
    transfers: 0,
    recalled: false,
    cancelCode: undefined,
  };
}

/** What the attempts of one order have in common. */
export interface Assignment {
  readonly job: WorkerJob;
  readonly attempt: number;
  readonly fence: number;
  readonly round?: Round | undefined;
  readonly suspectPerSlot?: number | undefined;
  readonly failures?: number | undefined;
  readonly origin?: SlotAttempt["origin"];
  readonly hasHistory?: boolean | undefined;
}

export interface AttemptKey {
  readonly task: number;
  readonly attempt: number;
}

export function isIn(range: AttemptRange, { job, task, attempt }: SlotAttempt): boolean {
  if (job.number !== range.job || attempt !== range.attempt) return false;
  return task >= range.first && task < range.first + range.count;
}

/** Like `endItem`, for an attempt on a lane. */
export function endOutcome(
  given: SlotAttempt,
  code: number,
  message?: string,
  more?: Pick<TaskError, "hash" | "tail">,
): SlotOutcome {
  return { ...endItem(given, code, message, more), given };
}

const unresolvedReasons = {
  gone: endReasons.payloadGone,
  away: endReasons.noInput,
  "too large": endReasons.badInput,
};

/** The outcome of an attempt whose stored input could not be fetched. */
export function unresolvedOutcome(
  given: SlotAttempt,
  resolved: Exclude<ResolvedInput, { kind: "input" }>,
): SlotOutcome {
  const blob = resolved.kind === "away" ? { hash: resolved.hash } : {};
  return endOutcome(given, unresolvedReasons[resolved.kind].code, resolved.message, blob);
}

/** An outcome for an attempt that never reached a slot, or whose slot is gone. */
export function endItem(
  { task, attempt }: AttemptKey,
  code: number,
  message?: string,
  more?: Pick<TaskError, "hash" | "tail">,
): OutcomeItem {
  const reason = endReason(code);
  const error: TaskError = { name: reason.name, message: message ?? reason.text, ...more };
  const value = new TextEncoder().encode(JSON.stringify(error));
  return { task, attempt, code, micros: 0, logBytes: 0, value };
}
