// Adds what `ctx.progress` has reported to views. The progress of a running attempt is a hint that only the leader has. A
// suspension records the last progress in its outcome, so every master can read it from its archive. The state stores no
// progress.

import { progressIn, type Progress } from "../../../protocol/apps/suspension.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { AttemptRecord } from "../../storage/archive/archive.ts";
import type { Master } from "../../wiring/parts.ts";

export async function withProgress(master: Master, job: JobView): Promise<JobView> {
  if (job.tasks !== 1 || job.ended !== null) return job;
  const { assigned } = job.counts;
  const current = assigned === 1 ? master.sessions.hints.progressOf(job.number, 0) : undefined;
  const progress =
    current ?? (job.attempts > assigned ? await readProgress(master, job.number, 0) : undefined);
  return progress ? { ...job, progress } : job;
}

/** The view is worth showing even if the archive is failing. */
export async function readProgress({ archive }: Master, job: number, task: number) {
  const record = await archive.task(job, task).catch(() => undefined);
  return record && lastProgress(record.attempts);
}

/** A replay does not repeat the reports inside finished steps, so the latest suspension may have none. */
export function lastProgress(attempts: readonly AttemptRecord[]): Progress | undefined {
  for (const { code, error } of attempts.toReversed()) {
    const progress = code === endReasons.suspended.code && error && progressIn(error);
    if (progress) return progress;
  }
  return undefined;
}
