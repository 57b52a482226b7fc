// The sentences about work that waits for the acknowledgement of a loss.

import { listed } from "../../protocol/text.ts";
import { blockingLoss } from "../losses/exposure.ts";
import { withheldOf, type Loss } from "../losses/loss.ts";
import type { Job, State } from "../state.ts";

/** Completes "It waits for …". */
export function lossWaitText({ batch }: Loss): string {
  return `the loss at batch ${batch} to be acknowledged (see \`skein journal acknowledge ${batch} --dry-run\`)`;
}

export function withheldText(state: State, job: Job, task: number): string | undefined {
  const steps = withheldOf(state, job.number, task)?.steps;
  if (!steps) return undefined;
  const loss = blockingLoss(state, job);
  if (!loss) return "The loss that held it back is acknowledged, so it is about to continue.";
  const names = listed(steps.slice(0, 5).map((name) => JSON.stringify(name)));
  const what = steps.includes("")
    ? "The task that it undoes uses `once`, and"
    : `Its \`once\` ${steps.length > 1 ? "steps" : "step"} ${names}`;
  return `${what} may have run in batches that were lost. It waits for ${lossWaitText(loss)}, which counts toward no timeout.`;
}
