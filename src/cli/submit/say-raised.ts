// Says that a job got more memory than it asked for, which explains why a task ran twice.

import { sizeText } from "../../text/format.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Cli } from "../invocation/cli.ts";

export async function sayRaised(
  job: JobHandle<unknown>,
  cli: Cli,
  signal: AbortSignal,
): Promise<void> {
  // The job has ended, so a failure of this extra read is not an error.
  const mib = (await job.view({ signal }).catch(() => undefined))?.memoryRaisedMiB;
  if (mib === undefined) return;
  cli.say(
    `A task ran out of memory, so the job's memory was raised to ${sizeText(mib * 2 ** 20)}.`,
  );
}
