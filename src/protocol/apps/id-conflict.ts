// The refusal of an enqueue whose id belongs to a job that is not the one it asks for (I26).

import { SkeinError } from "../errors.ts";
import type { CallerRef } from "./caller-id.ts";
import { keepFirstHint } from "./keep-first.ts";

const reuseId = "reuseId: true (or --reuse-id)";

/** No text says anything about the job, because the caller may show it to another tenant. */
const texts = {
  tenant: [
    "of another tenant",
    "An id is unique within its task, so include the tenant in it, as in acme/1001.",
  ],
  cancelled: [
    "that was cancelled",
    `To create a new job, pass ${reuseId}. To move a job, call change instead of cancelling it. ${keepFirstHint}`,
  ],
  input: [
    "with another input",
    `Give other work its own id. To replace the job, cancel it and pass ${reuseId}. ${keepFirstHint}`,
  ],
  unknownInput: [
    "whose input is no longer stored, and cannot be compared with this one",
    `Give other work its own id. ${keepFirstHint}`,
  ],
  time: [
    "that waits for another time",
    `To move the job, call change with the new time. ${keepFirstHint}`,
  ],
} as const;

export type Difference = keyof typeof texts;

export class IdConflict extends SkeinError {
  constructor({ task, id }: CallerRef, difference: Difference) {
    const [which, hint] = texts[difference];
    super("conflict", `The id ${JSON.stringify(id)} of task ${task} belongs to a job ${which}.`, {
      hint,
    });
  }
}

/** The `at` or `delay` of a call. */
export interface AskedTime {
  readonly atWall: number;
  readonly calledWall: number;
  readonly isDelay: boolean;
}

interface Timed {
  readonly createdWall: number;
  readonly delayMs: number;
}

/** Two callers' clocks may differ by this much. */
const toleranceMs = 1_000;
/** A request reaches its batch within this time, even at an overloaded leader. */
const requestMs = 60_000;

/**
 * Whether the call asks for the job's moment, or for a wait as long as the job's. A repeat keeps one of the two,
 * however it computes its time. A job's delay lacks the time from its call to its creation, which is up to `lateMs`.
 */
export function isTimeOf({ createdWall, delayMs }: Timed, asked: AskedTime, lateMs = requestMs) {
  const { atWall, calledWall, isDelay } = asked;
  if (Math.abs(Math.max(0, atWall - createdWall) - delayMs) <= toleranceMs) return true;
  const longerMs = Math.max(0, atWall - calledWall) - delayMs;
  return longerMs >= -toleranceMs && longerMs <= (isDelay ? lateMs : toleranceMs);
}
