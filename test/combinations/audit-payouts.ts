// The oracle for handled failures and for a person's decisions. The venue is paid once, and a transfer that somebody
// has cancelled or marked is never made.

import { exempt } from "../exemptions.ts";
import { taskOf } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { entriesOf, type Entry, type EntryOf } from "./providers.ts";

type Paid = EntryOf<"transfer" | "cheque">;

export function* checkPayouts(desk: Desk, ledger: readonly Entry[]): Findings {
  const payouts: Paid[] = ledger.filter((one) => one.kind === "transfer" || one.kind === "cheque");
  const voids = entriesOf("void", ledger);
  const stands = ({ reference }: Paid) => voids.every((one) => one.reference !== reference);
  for (const [i, payout] of payouts.entries()) {
    if (exempt("forced", desk.wasBefore(payout, "forced"))) continue;
    yield* checkDecisions(desk, payout);
    const earlier = payouts.slice(0, i).filter(({ order }) => order.id === payout.order.id);
    yield* checkRepeat(desk, payout, earlier.filter(stands));
  }
  for (const job of desk.seen.values()) {
    if (job.task !== taskOf(desk.customer) || job.state !== "succeeded") continue;
    const order = desk.orderOf(job);
    const isPaid = (payout: Paid) =>
      payout.order.id === order.id &&
      (stands(payout) ||
        exempt(
          "undone since the backup",
          voids.some((one) => one.reference === payout.reference && desk.isLost(one)),
        ));
    if (!payouts.some(isPaid) && !desk.was(order, "paid manually"))
      yield ["work missing", order, "succeeded without a payout"];
  }
}

function* checkDecisions(desk: Desk, payout: Paid): Findings {
  const { order, kind, job } = payout;
  if (desk.wasBefore(payout, "paid manually"))
    yield ["decision reversed", order, `${kind} by ${job} after a manual payout`];
  else if (kind === "transfer" && desk.wasBefore(payout, "transfer stopped"))
    yield ["decision reversed", order, `${job} made a transfer that was stopped`];
}

function* checkRepeat(desk: Desk, payout: Paid, standing: readonly Paid[]): Findings {
  const { order, kind, job } = payout;
  const kept = standing.filter((one) => !exempt("lost work", desk.isLost(one)));
  const last = kept.at(-1);
  if (!last || exempt("started over", kept.length <= desk.timesOf(order, "repeated").length))
    return;
  if (exempt("discarded", desk.wasBefore(payout, "discarded"))) return;
  yield ["paid out twice", order, `${last.kind} by ${last.job}, and ${kind} by ${job}`];
}
