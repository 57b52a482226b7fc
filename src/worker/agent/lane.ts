// A lane is one slot plus the unfinished attempts assigned to it.
//
// `waiting` attempts have not reached the slot, because it is starting or an input is being fetched. `given`
// attempts are with the slot, and the first of them is probably running.

import type { AttemptRange } from "../../protocol/messages.ts";
import type { Round } from "../../protocol/messages.ts";
import { endReason, type TaskError } from "../../protocol/model.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import type { Slot, SlotAttempt } from "../slots/executor.ts";
import type { NeedList } from "./amounts.ts";
import type { WorkerJob } from "./jobs.ts";

export type LaneState = "starting" | "ready" | "stopping" | "gone";

export class Lane {
  readonly id: number;
  job: WorkerJob;
  state: LaneState = "starting";
  slot: Slot | undefined;
  waiting: AssignedAttempt[] = [];
  /** Attempts that have run, and whose results are being copied. They hold no amounts (N2). */
  readonly copying: AssignedAttempt[] = [];
  /** Aborts the input fetch of the waiting attempt. */
  cancelInput: (() => void) | undefined;
  /** A drop request is unanswered. The slot gets no more attempts until it responds. */
  dropping = false;
  /** Drops are expected. One request may get several responses. */
  askedToDrop = false;
  /** When the slot last got work while idle, or last ended an attempt. */
  movedAt = 0;
  /** The slot dropped attempts without being asked. */
  gaveUp = false;
  /** The slot has finished an attempt, so it is known to work. */
  proven = false;
  /** The amounts that the lane holds, or undefined while it has no attempts. */
  holds: NeedList | undefined;
  /** The attempt that waits for a child. The lane lends the cpu and memory in `holds` meanwhile. */
  sleeper: AssignedAttempt | undefined;
  #given: AssignedAttempt[] = [];
  #head = 0;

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

  /** The attempts with the slot, oldest first. */
  get given(): readonly AssignedAttempt[] {
    if (this.#head > 0) {
      this.#given = this.#given.slice(this.#head);
      this.#head = 0;
    }
    return this.#given;
  }

  /** Asks the slot for the last `count` attempts, if they have not started. */
  drop(count: number): void {
    this.dropping = true;
    this.askedToDrop = true;
    this.slot?.drop(count);
  }

  /** Hands the waiting attempts to the slot. */
  pass(): void {
    const attempts = this.waiting;
    this.waiting = [];
    if (this.#head > 1_024) void this.given;
    this.askedToDrop = false;
    for (const attempt of attempts) this.#given.push(attempt);
    this.slot?.give(attempts);
  }

  find(task: number, attempt: number): AssignedAttempt | undefined {
    const first = this.#given[this.#head];
    if (first?.task === task && first.attempt === attempt) return first;
    return this.given.find((given) => given.task === task && given.attempt === attempt);
  }

  /** Takes an attempt that ended or was dropped; undefined when the slot does not have it. */
  end(task: number, attempt: number): AssignedAttempt | undefined {
    const first = this.#given[this.#head];
    if (first?.task === task && first.attempt === attempt) {
      this.#head++;
      if (this.#head === this.#given.length) {
        this.#given = [];
        this.#head = 0;
        this.dropping = false;
      }
      return first;
    }
    const found = this.find(task, attempt);
    if (found) this.#given.splice(this.#given.indexOf(found), 1);
    if (this.#given.length === 0) this.dropping = false;
    return found ?? this.#endCopying(task, attempt);
  }

  #endCopying(task: number, attempt: number): AssignedAttempt | undefined {
    const at = this.copying.findIndex((one) => one.task === task && one.attempt === attempt);
    return at < 0 ? undefined : this.copying.splice(at, 1)[0];
  }

  /** Takes everything the slot has. */
  takeGiven(): AssignedAttempt[] {
    const given = [...this.given];
    this.#given = [];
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
  /** The slot reported that the attempt is running. */
  started: boolean;
  /** If the slot drops the attempt, it returns to the leader instead of the queue. */
  recalled: boolean;
  /** The end reason, once the attempt has been cancelled. */
  cancelCode: number | undefined;
}

export function assigned(
  task: number,
  attempt: number,
  fence: number,
  input: Uint8Array,
  round: Round | undefined,
): AssignedAttempt {
  return {
    task,
    attempt,
    fence,
    input,
    round,
    started: false,
    recalled: false,
    cancelCode: undefined,
  };
}

export interface AttemptKey {
  readonly task: number;
  readonly attempt: number;
}

export function isIn(range: AttemptRange, { task, attempt }: AttemptKey): boolean {
  return attempt === range.attempt && task >= range.first && task < range.first + range.count;
}

/** An outcome for an attempt that never reached a slot, or whose slot is gone. */
export function endItem(
  { task, attempt }: AttemptKey,
  code: number,
  message?: string,
  more?: Pick<TaskError, "hash">,
): OutcomeItem {
  const reason = endReason(code);
  const error: TaskError = { name: reason.name, message: message ?? reason.text, ...more };
  const value = new TextEncoder().encode(JSON.stringify(error));
  return { task, attempt, code, micros: 0, logBytes: 0, value };
}
