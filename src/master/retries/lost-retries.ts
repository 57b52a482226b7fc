// Detects that lost commits may have included a job's retry (X31). Their acknowledgement does not cover this case,
// because it lists no job that has ended.

import { lossHidingRetry } from "../../core/lost-commits/exposure.ts";
import type { Job, State } from "../../core/state.ts";

export function lostRetryWarning(
  state: State,
  job: Pick<Job, "number" | "spec"> & { readonly ended: string | null },
): string | undefined {
  const loss = job.ended !== null && lossHidingRetry(state, job, Date.parse(job.ended));
  if (!loss) return undefined;
  const unlisted = `This job has ended, so it is not listed for the lost commits at batch ${loss.batch}. If it ran or was retried in the lost span, a retry repeats that work, including steps with \`once\`.`;
  if (Date.parse(job.ended ?? "") > loss.untilWall) return unlisted;
  return `${unlisted} If no job was retried there, say so with \`skein journal acknowledge ${loss.batch} --retries\`.`;
}
