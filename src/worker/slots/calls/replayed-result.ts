// Makes `result` between a workflow's steps end in a replay as it did at first, although a retry or `reuseId` has given the
// caller's id to another job (Q10). The receipt has only the job's own id, because a result may be large.

import { unlessAborted } from "../../../lib/abort.ts";
import { sameJob, type SameJob } from "../../../protocol/data/slot-mark.ts";
import { fromProblem, SkeinError, toProblem } from "../../../protocol/errors.ts";
import { lostResult } from "../../steps/refusals.ts";
import type { Receipts } from "./receipts.ts";
import type { JobCalls } from "./slot-sdk.ts";

interface ReadingAttempt {
  readonly isRepeat: boolean;
  readonly receipts: Receipts;
  readonly refuse?: (refusal: SkeinError) => void;
}

export async function replayedResult(
  { isRepeat, receipts, refuse }: ReadingAttempt,
  key: string,
  job: JobCalls,
  ...[options]: Parameters<JobCalls["result"]>
): Promise<unknown> {
  const signal = options?.signal;
  // If the records cannot be read, no step can follow either.
  if (isRepeat)
    await unlessAborted(
      receipts.read().catch(() => {}),
      signal,
    );
  const receipt = receipts.find(key);
  if (receipt?.startsWith("{")) throw fromProblem(JSON.parse(receipt));
  const keep = (answer: string) => void (receipt ?? receipts.addRead(key, answer));
  const own = { ...options, signal, [sameJob]: { jobId: receipt, onEnd: keep } satisfies SameJob };
  try {
    return await job.result(own);
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    if (error.code === "not_found" || error.code === "wait_expired")
      keep(JSON.stringify(toProblem(error)));
    const isGone = error.code === "not_found" || error.code === "archive_gone";
    if (receipt === undefined || !isGone) throw error;
    // A `catch` would take a path that the first run did not.
    const refusal = lostResult(job.task, receipt);
    refuse?.(refusal);
    throw refusal;
  }
}
