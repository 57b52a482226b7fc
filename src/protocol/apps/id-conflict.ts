// The error for an enqueue whose id already belongs to a different job (I26).

import { SkeinError } from "../errors.ts";
import { topicAt } from "../model/topics.ts";
import type { CallerRef } from "./caller-id.ts";
import { keepFirstHint } from "./keep-first.ts";

const reuseId = "reuseId: true (or --reuse-id)";

/** The messages reveal nothing about the existing job, because the caller may show them to another tenant. */
const texts = {
  tenant: [
    "of another tenant",
    "An id is unique within its task, so include the tenant in it, as in acme/1001. A task that enqueues a job for all tenants must pass `tenant: null`.",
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

/** A message has no `reuseId` and no `change`. */
function textsOfMessage(difference: Difference): readonly [string, string] {
  const [which] = texts[difference];
  if (difference === "tenant")
    return [
      which,
      "An id is unique within its topic, so include the tenant in it, as in acme/1001.",
    ];
  return [which, `Give another message its own id. ${keepFirstHint}`];
}

export type Difference = keyof typeof texts;

export class IdConflict extends SkeinError {
  constructor({ task, id }: CallerRef, difference: Difference) {
    const topic = topicAt(task);
    const [which, hint] = topic === undefined ? texts[difference] : textsOfMessage(difference);
    const owner =
      topic === undefined ? `task ${task} belongs to a job` : `topic ${topic} belongs to a message`;
    super("conflict", `The id ${JSON.stringify(id)} of ${owner} ${which}.`, { hint });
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
 * Whether the call asks for the same start time as the job, or for the same delay. A repeated call preserves one of the
 * two, however it computes its time. A job's delay excludes the time from its call to its creation, which is up to
 * `lateMs`.
 */
export function isTimeOf({ createdWall, delayMs }: Timed, asked: AskedTime, lateMs = requestMs) {
  const { atWall, calledWall, isDelay } = asked;
  if (Math.abs(Math.max(0, atWall - createdWall) - delayMs) <= toleranceMs) return true;
  const longerMs = Math.max(0, atWall - calledWall) - delayMs;
  return longerMs >= -toleranceMs && longerMs <= (isDelay ? lateMs : toleranceMs);
}
