// The error of an `enqueueMany` that may have enqueued only some of its jobs.

import { SkeinError } from "../../protocol/errors.ts";
import type { Enqueued } from "./types.ts";

export interface FailedEnqueue {
  readonly index: number;
  readonly id: string;
  readonly error: Error;
}

interface PartialAnswers {
  readonly failed: readonly FailedEnqueue[];
  /** By the index of the job. */
  readonly answers: readonly (Enqueued | Error | undefined)[];
}

/** A slot may get the error from another copy of Skein. */
const answersKey = Symbol.for("skein.answers");

export function partlyEnqueued(total: number, { failed, answers }: PartialAnswers): SkeinError {
  const { index = 0, error } = failed[0] ?? {};
  const known = error instanceof SkeinError ? error : undefined;
  const message = `${failed.length} of ${total} jobs may not have been enqueued. The first is job ${index}: ${error?.message}`;
  const partly = new SkeinError(known?.code ?? "outcome_unknown", message, {
    failed,
    final: known?.details.final,
    cause: error,
    hint: `${known?.hint ?? ""} Any other jobs were enqueued. details.failed lists the index, id and error of each affected job.`.trim(),
  });
  return Object.defineProperty(partly, answersKey, { value: { failed, answers } });
}

/** Returns undefined for any other error. */
export function answersOf(error: unknown): PartialAnswers | undefined {
  return Reflect.get(Object(error), answersKey);
}
