// The sentences about work that waits for the acknowledgement of lost commits.

import { listed } from "../../text/format.ts";
import { blockingLoss, openLoss } from "../lost-commits/exposure.ts";
import { withheldOf, type CommitLoss } from "../lost-commits/commit-loss.ts";
import type { Job, State } from "../state.ts";

/** Completes "It waits for …". */
export function lostCommitsWaitText({ batch }: CommitLoss): string {
  return `the lost commits at batch ${batch} to be acknowledged with \`skein journal acknowledge\``;
}

export function exposedText(state: State, job: Job): string | undefined {
  const loss = blockingLoss(state, job);
  return loss && `It may have run in batches that were lost. ${waitText(loss)}`;
}

export function withheldText(state: State, job: Job, task: number): string | undefined {
  const steps = withheldOf(state, job.number, task)?.steps;
  if (!steps) return undefined;
  const loss = openLoss(state, job.spec.queue);
  if (!loss)
    return "The lost commits that held it back are acknowledged, so it is about to continue.";
  const names = listed(steps.slice(0, 5).map((name) => JSON.stringify(name)));
  const what = `Its \`once\` ${steps.length > 1 ? "steps" : "step"} ${names}`;
  return `${what} may have run for a job with the same id in batches that were lost. ${waitText(loss)}`;
}

function waitText(loss: CommitLoss): string {
  return `It waits for ${lostCommitsWaitText(loss)}, which counts toward no timeout.`;
}
