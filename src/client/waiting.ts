// Notifies the masters that an attempt waits for a job, so that the attempt lends its cpu and memory (F5).
//
// Every request that waits has `wait` or `follow=1` in its query, or reads a task's stream. So this one check covers
// the SDK, the command line and the plain client. A submit with `wait` needs no announcement, because it implies one.

import { SkeinError } from "../protocol/errors.ts";
import { pathOf } from "./paths.ts";

const waitingRead =
  /^\/v1\/jobs\/([^/?]+)(?:[^?]*\?(?:.*&)?(?:wait=[1-9]|follow=1)|\/tasks\/\d+\/stream)/;

/** Call it before each read of a client whose token is a task token. @throws SkeinError `cannot_wait` */
export async function announceWait(
  path: string,
  put: (path: string) => Promise<unknown>,
): Promise<void> {
  const [, job] = waitingRead.exec(path) ?? [];
  if (job === undefined) return;
  try {
    await put(pathOf("waits", { job: decodeURIComponent(job) }));
  } catch (error) {
    // The read reports a missing job.
    if (!(error instanceof SkeinError && error.code === "not_found")) throw error;
  }
}
