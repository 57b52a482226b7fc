// An attempt assigned to a slot. It is created once and always has the same shape: at 100,000 attempts per
// second, copying it with a spread would cost more than the rest of the agent.

import type { SlotAttempt } from "../slots/executor.ts";

export interface Assigned extends SlotAttempt {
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
): Assigned {
  return { task, attempt, fence, input, started: false, recalled: false, cancelCode: undefined };
}
