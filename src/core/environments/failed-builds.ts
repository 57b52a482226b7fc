// Reads which environments a worker could not build (S13).

import { environmentHash } from "../../protocol/model.ts";
import type { FailedBuild, Job, Worker } from "../state.ts";

/** A pause that ended before the job was created is ignored. */
export function failedBuildOf(job: Job, { failedBuilds }: Worker): FailedBuild | undefined {
  const failed = failedBuilds?.find(({ hash }) => hash === environmentHash(job.spec));
  return failed && (failed.isPaused || failed.until > job.createdTime) ? failed : undefined;
}

export function isPausedFor(job: Job, worker: Worker): boolean {
  return worker.failedBuilds !== undefined && failedBuildOf(job, worker)?.isPaused === true;
}
