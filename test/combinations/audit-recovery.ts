// The oracle for the last recovery, which runs when all providers are back, and for the compensations of a batch.

import type { JobView } from "../../src/protocol/views.ts";
import { exempt } from "../exemptions.ts";
import { taskOf } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { entriesOf, feesDown, postRefused, reversalOf, type Entry } from "./providers.ts";

/** No provider fails any more, so a job with a provider's error has only replayed it. */
export function* checkRecovery(desk: Desk): Findings {
  const { customer, lastRecovery } = desk;
  for (const job of desk.seen.values()) {
    if (!lastRecovery || lastRecovery.known.has(job.id)) continue;
    if (job.state !== "failed" || job.task !== taskOf(customer)) continue;
    const isFee = desk.describe(job).includes(feesDown);
    if (!isFee && !desk.describe(job).includes(postRefused)) continue;
    const original = desk.seen.get(job.retryOf ?? "");
    const hadOtherError = original !== undefined && !desk.describe(original).includes(feesDown);
    if (!exempt("caught error", wasCompensated(desk, job)))
      yield ["not recovered", desk.orderOf(job), `it replayed its error: ${desk.describe(job)}`];
    else if (
      !lastRecovery.response.includes("--from ") &&
      !exempt("unfinished compensation", hadOtherError)
    )
      yield ["false success", desk.orderOf(job), `no warning preceded ${desk.describe(job)}`];
  }
}

/** Whether the job has failed with an error that has passed through a compensating `catch`. */
export function wasCompensated(desk: Desk, job: JobView): boolean {
  return desk.describe(job).includes(feesDown) && desk.customer.batch?.compensates !== "nothing";
}

/** No retry continues with a bond that a `catch` has cancelled. */
export function* checkBonds(desk: Desk, ledger: readonly Entry[]): Findings {
  for (const mark of entriesOf("mark", ledger)) {
    const reversal = mark.what === "bonded" && reversalOf(mark.key, ledger);
    if (!reversal || reversal.at > mark.at) continue;
    if (exempt("undone since the backup", desk.isLost(reversal))) continue;
    if (exempt("discarded", desk.wasBefore(mark, "discarded"))) continue;
    yield ["resumed past a compensation", mark.order, `${mark.job} used bond ${mark.key}`];
  }
}
