// Sentences about tasks that are suspected of crashing a hosted worker.

import { plural } from "../../text/format.ts";
import { hostLosses, isSuspect, lossesLeft } from "../hosted/suspects.ts";
import type { Job } from "../state.ts";

/** Undefined unless the task is a suspect. */
export function suspectText(job: Job, task: number): string | undefined {
  if (!isSuspect(job, task)) return undefined;
  const suspected = `It is suspected of crashing its application, and ${hostLosses(job, task)} crashes count against it.`;
  const left = plural(lossesLeft(job, task), "more crash", "more crashes");
  return `${suspected} A hosted worker runs one suspect at a time. It fails after ${left}, unless it finishes a step first.`;
}
