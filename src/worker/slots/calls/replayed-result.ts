// Makes `result` between a workflow's steps end in a replay as it did at first, although a retry or `reuseId` has given the
// caller's id to another job (Q10). The receipt has only the job's own id, because a result may be large. The receipt of an
// error refers to another one with its text, because a polling loop gets the same error thousands of times.

import { unlessAborted } from "../../../lib/abort.ts";
import { sameJob, type SameJob } from "../../../protocol/data/slot-mark.ts";
import { fromProblem, SkeinError, toProblem } from "../../../protocol/errors.ts";
import { readMark, receiptKeyChars } from "../../../protocol/model/steps.ts";
import type { Track } from "../../steps/bursts.ts";
import { lostResult } from "../../steps/refusals.ts";
import { digestOf } from "./call-keys.ts";
import type { Receipts } from "./receipts.ts";
import type { JobCalls } from "./slot-sdk.ts";
import { handledIfEnding } from "./tracking.ts";

interface ReadingAttempt {
  readonly isRepeat: boolean;
  readonly receipts: Receipts;
  readonly track: Track;
  readonly refuse?: (refusal: SkeinError) => void;
}

export function replayedResult(
  { isRepeat, receipts, track, refuse }: ReadingAttempt,
  callKey: string,
  job: JobCalls,
  ...[options]: Parameters<JobCalls["result"]>
): Promise<unknown> {
  const [key, signal] = [readKey(callKey), options?.signal];
  let end: string | SkeinError | undefined;
  const read = async () => {
    // If the records cannot be read, no step can follow either.
    if (isRepeat)
      await unlessAborted(
        receipts.read().catch(() => {}),
        signal,
      );
    const receipt = receipts.find(key);
    if (receipt === undefined) return readFirst();
    if (!receipt.startsWith(readMark)) return readAgain(receipt);
    const problem = receipts.find(receipt);
    // The text may have exceeded the limit on receipts.
    if (problem === undefined) return job.result(options);
    throw fromProblem(JSON.parse(problem));
  };
  const resultOf = (same: SameJob) => {
    const own = { ...options, signal, [sameJob]: same };
    return job.result(own);
  };
  const readFirst = () =>
    resultOf({ jobId: undefined, onEnd: (id) => void (end = id) }).catch((error: unknown) => {
      if (hasCode(error, "not_found", "wait_expired")) end = error;
      throw error;
    });
  const readAgain = (jobId: string) =>
    resultOf({ jobId, onEnd() {} }).catch((error: unknown) => {
      if (!hasCode(error, "not_found", "archive_gone")) throw error;
      // A `catch` would take a path that the first run did not.
      const refusal = lostResult(job.task, jobId);
      refuse?.(refusal);
      throw refusal;
    });
  // A read that has ended awaits its turn, and the calls that the function makes meanwhile do not depend on it.
  return handledIfEnding(
    track(read, "result").finally(() => end && addReceipt(receipts, key, end)),
  );
}

function addReceipt(receipts: Receipts, key: string, end: string | SkeinError): void {
  if (typeof end === "string") return receipts.addRead(key, end);
  // The instance differs for each request.
  const problem = JSON.stringify({ ...toProblem(end), instance: undefined });
  const shared = readKey(digestOf(problem));
  if (receipts.find(shared) === undefined) receipts.addRead(shared, problem);
  receipts.addRead(key, shared);
}

function readKey(digest: string): string {
  return (readMark + digest).slice(0, receiptKeyChars);
}

function hasCode(error: unknown, ...codes: readonly string[]): error is SkeinError {
  return error instanceof SkeinError && codes.includes(error.code);
}
