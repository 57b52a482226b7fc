// Plans how the retry of a parent continues its children (Q14).

import { SkeinError } from "../../protocol/errors.ts";
import { isOfSubmit } from "../../protocol/model/steps.ts";
import { shortId } from "../../text/format.ts";
import { readState } from "../deciding/loop/propose.ts";
import { decisionOn } from "../lineage/decisions.ts";
import type { Lineage } from "../lineage/lineage.ts";
import { failedTasks } from "../lineage/load.ts";
import type { Risk } from "../lineage/verdict.ts";
import type { Master } from "../wiring/parts.ts";
import { risksOfBatchKeys } from "./batch-keys.ts";
import { risksOfBranches } from "./branches.ts";
import { runsOf, type Run } from "./chain.ts";
import { planRetry, type RetryPlan } from "./plan.ts";
import { StillStopping } from "./stopping.ts";

/**
 * Plans the retry of a child's last run. A child is cancelled soon after its parent's task has ended (F3).
 *
 * @throws SkeinError `conflict` if it needs a forced retry of its own
 */
export async function planChild(
  master: Master,
  last: Run,
  kind: "invoked" | "submitted" = "invoked",
): Promise<RetryPlan> {
  if (last.ended === null) throw new StillStopping(last.id);
  const positions = await failedTasks(master.archive, last.number);
  const plan = await planRetry(
    master,
    last,
    positions,
    kind === "invoked" ? { kind } : { kind, positions },
  );
  if (plan.repeats.length === 0) return plan;
  const said = (field: keyof Risk) => plan.repeats.map((risk) => risk[field]).join(" ");
  throw new SkeinError("conflict", `The child ${last.id} would start over. ${said("what")}`, {
    hint: `${said("check")} Then use \`skein job retry ${shortId(last.id)} --from-start --force\`, and then retry its parent.`,
  });
}

/**
 * Checks now what the retry will need later, at any depth. When an invoke meets such a refusal, a `catch` may take
 * it for the child's failure. Only the plans tell which children the retry reaches, so this adds that to the lineage.
 */
export async function checkChildren(
  master: Master,
  plan: RetryPlan,
  lineage: Lineage,
  { areUndosOwed = false } = {},
): Promise<Risk[]> {
  const risks: Risk[] = [];
  for (const record of [...plan.invokes, ...plan.submits]) {
    const runs = await runsOf(master, record);
    if (isOfSubmit(record) && runs.some(({ state }) => state === "succeeded")) continue;
    const last = runs.at(-1) ?? runs[0];
    const member = lineage.members.get(last.id);
    if (member && (await isRunningManualRetry(master, last))) {
      member.isContested = true;
      continue;
    }
    if (await decisionOn(master.archive, last)) continue;
    // Only that mode can be planned before the undos have succeeded.
    const kind = isOfSubmit(record) || areUndosOwed ? "submitted" : "invoked";
    const own = await planChild(master, last, kind);
    const open = own.branches.filter(({ finalError }) => !finalError);
    risks.push(...risksOfBranches(open, `its child ${shortId(last.id)}'s`));
    risks.push(...(await risksOfBatchKeys(master, last, own.tasks)));
    risks.push(...(await checkChildren(master, own, lineage, { areUndosOwed })));
  }
  return risks;
}

/** One that is being cancelled does not count, because the request waits for it. */
async function isRunningManualRetry(master: Master, { number, ended, spec }: Run) {
  if (ended !== null || spec.childOf) return false;
  return readState(master, ({ jobs }) => {
    const job = jobs.get(number);
    return job?.ended === "" && job.stopping === null;
  });
}
