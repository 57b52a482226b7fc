// The oracle. It checks the providers' ledger against what the API said about the customer's jobs.
//
// The manual exempts an order from some checks, depending on what was done to it:
// - "erased": a deletion does not run `undo`, and takes the job's children with it.
// - "repeated": `--from-start`, `--again` and `--later repeat` rerun steps with new keys.
// - "revived": a retry by id runs the job that it names, even if that is stale.
// - "retried": a retry is a new job, so it waits for an ordered key behind later orders.
// - "resent": a bulk retry with `--from-start` has restarted a submitted child itself.
// - "discarded": `--from` discards the children of its steps, and what the order has noted about others.
// - "rewound": a restore forgets what happened after the backup. Only the keys of steps stay the same.
//
// Only a restore, or a retry by id whose response names the step, excuses a repeated `once` step.

import { checkGift, checkReceipts } from "./audit-gifts.ts";
import { checkPosts } from "./audit-posts.ts";
import { checkTries } from "./audit-tries.ts";
import { has, keyOf, supersedes, taskOf } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { isStanding, reversalOf, standing, wholeTicket, type Entry } from "./providers.ts";
import { drawingOf } from "./schemas.ts";

export function* audit(desk: Desk, ledger: readonly Entry[]): Findings {
  const { customer } = desk;
  for (const [i, entry] of ledger.entries()) yield* checkEntry(desk, entry, ledger.slice(0, i));
  yield* checkSuccesses(desk, ledger);
  yield* checkInputs(desk, ledger);
  // A mistake in the shop's code would only fail its orders, and leave nothing to check.
  for (const job of desk.seen.values()) {
    if (Object(job.values?.error).name === "TypeError")
      yield ["internal error", desk.orderOf(job), desk.describe(job)];
  }
  if (has(customer, "undo")) yield* checkRefunds(desk, ledger);
  // Otherwise the customer's orders are independent, and each has its own seat.
  if (supersedes(customer) || has(customer, "orderedKey")) yield* checkSeat(desk, ledger);
  if (supersedes(customer)) yield* checkLastUpdateWins(desk, ledger);
  if (has(customer, "orderedKey")) yield* checkOrderedKey(desk, ledger);
  if (has(customer, "inputKeys")) yield* checkKeys(desk);
  if (customer.posting) yield* checkPosts(desk, ledger);
  if (customer.screening) yield* checkTries(desk, customer.screening, ledger);
}

function* checkEntry(desk: Desk, entry: Entry, before: readonly Entry[]): Findings {
  const { order } = entry;
  const isRewound = desk.was(order, "rewound");
  if (entry.kind === "refund") {
    const first = reversalOf(entry.of, before);
    // After a restore, a child that had been undone may succeed, so that its parent's undo refunds instead.
    if (first && !(isRewound && first.task !== entry.task))
      yield ["refunded twice", order, `payment ${entry.of}`];
  } else if (entry.kind === "charge") {
    const [first] = standing("charge", order, before);
    // A restore may lose a schedule's run, the need for an undo, or the version that chose the step's name.
    const isDeployed = [...before, entry].some(({ caller }) => caller?.version === 2);
    const isNewWork =
      isRewound && (has(order.customer, "schedule") || desk.was(order, "retried") || isDeployed);
    if (first && !isNewWork && !desk.was(order, "repeated"))
      yield ["billed twice", order, `payments ${first.key} and ${entry.key}`];
  } else if (entry.kind === "ship") {
    const { ticket = wholeTicket, payments } = entry;
    if (ticket !== wholeTicket) yield ["partial answer", order, `shipped "${ticket}"`];
    const unpaid = payments.find((payment) => !isStanding(payment, before));
    if (unpaid && !isRewound) yield ["shipped unpaid", order, `payment ${unpaid}`];
    yield* checkReceipts(desk, entry, before);
  } else if (entry.kind === "gift") {
    yield* checkGift(desk, entry, before);
  }
}

/** A job, its plain retries and its undo all work with one input. */
function* checkInputs(desk: Desk, ledger: readonly Entry[]): Findings {
  const { drawing } = desk.customer;
  for (const { input, order, job, caller } of ledger) {
    if (!drawing || !input || desk.was(order, "rewound")) continue;
    const first = ledger.find((entry) => entry.input?.of === input.of)?.input?.drawn;
    if (first === input.drawn) continue;
    if (drawingOf(drawing).mayOnlyWarn && caller?.jobsWithProblems.has(job)) continue;
    yield ["input changed", order, `${drawing} drew ${first}, and then ${input.drawn}`];
  }
}

function* checkSuccesses(desk: Desk, ledger: readonly Entry[]): Findings {
  for (const job of desk.seen.values()) {
    if (job.task !== taskOf(desk.customer) || job.state !== "succeeded") continue;
    const order = desk.orderOf(job);
    const result = job.values?.result;
    if (result !== wholeTicket)
      yield ["partial answer", order, `returned ${JSON.stringify(result)}`];
    if (desk.was(order, "rewound")) continue;
    const lacks = (kind: Entry["kind"]) => standing(kind, order, ledger).length === 0;
    if (lacks("charge")) yield ["shipped unpaid", order, "succeeded without a charge"];
    if (lacks("hold")) yield ["seat lost", order, "succeeded without a seat"];
    if (lacks("ship")) yield ["work missing", order, "succeeded without a shipment"];
    if (has(desk.customer, "children") && lacks("mail") && !desk.was(order, "erased"))
      yield ["work missing", order, "succeeded without a receipt"];
  }
}

/** The shop may keep a payment only for a shipment of a job that was not reported as failed or cancelled. */
function* checkRefunds(desk: Desk, ledger: readonly Entry[]): Findings {
  const hasFailed = ({ job }: Entry) =>
    ["failed", "cancelled"].includes(desk.seen.get(job)?.state ?? "");
  for (const { kind, key, order } of ledger) {
    if (kind !== "charge" && kind !== "deposit") continue;
    if (reversalOf(key, ledger) || desk.was(order, "erased", "rewound")) continue;
    const isEarned = standing("ship", order, ledger).some(
      (shipment) =>
        shipment.kind === "ship" && shipment.payments.includes(key) && !hasFailed(shipment),
    );
    if (!isEarned) yield ["refund missing", order, `${kind} ${key}`];
  }
}

/** The customer has one seat. A release frees it, whichever order holds it by then. */
function* checkSeat(desk: Desk, ledger: readonly Entry[]): Findings {
  let hold: Entry | undefined;
  for (const entry of ledger) {
    if (entry.kind === "hold") hold = entry;
    if (entry.kind !== "release" || !hold || reversalOf(hold.key, ledger)) continue;
    if ([entry, hold].some(({ order }) => desk.was(order, "revived", "rewound", "erased")))
      continue;
    yield ["seat lost", hold.order, `released by ${entry.order.id}`];
  }
}

function* checkLastUpdateWins(desk: Desk, ledger: readonly Entry[]): Findings {
  // Without an undo or a key, a cancelled attempt may still be running beside its successor.
  const mayOverlap = !has(desk.customer, "undo", "key", "orderedKey");
  const updates = ledger.filter(
    ({ kind, order }) =>
      (kind === "hold" || kind === "ship") && !desk.was(order, "revived", "rewound", "erased"),
  );
  for (const [late, newer] of inversions(updates)) {
    if (mayOverlap && desk.seen.get(late.job)?.state !== "succeeded") continue;
    yield ["stale update", late.order, `${late.kind} after ${newer.order.id}`];
  }
}

/** All effects of an order, including those of its children and its undo, precede those of the next. */
function* checkOrderedKey(desk: Desk, ledger: readonly Entry[]): Findings {
  const effects = ledger.filter(
    ({ kind, order }) =>
      !["deposit", "wish", "mark"].includes(kind) && !desk.was(order, "retried", "rewound"),
  );
  for (const [late, newer] of inversions(effects))
    yield ["key violated", late.order, `${late.kind} after ${newer.order.id}`];
}

/** However an order's job was created, it has the keys that its task takes from the input. */
function* checkKeys(desk: Desk): Findings {
  const { customer } = desk;
  const key = has(customer, "key", "orderedKey") ? keyOf(customer) : undefined;
  for (const job of desk.seen.values()) {
    if (job.task !== taskOf(customer)) continue;
    if (job.tenant !== customer.name || job.concurrencyKey !== key)
      yield ["wrong key", desk.orderOf(job), `${job.tenant} and ${job.concurrencyKey}`];
  }
}

/** Yields each entry that follows an entry of a newer order. */
function* inversions(entries: readonly Entry[]): Iterable<[late: Entry, newer: Entry]> {
  let newest: Entry | undefined;
  for (const entry of entries) {
    if (newest && entry.order.placedAt < newest.order.placedAt) yield [entry, newest];
    else newest = entry;
  }
}
