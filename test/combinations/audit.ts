// The oracle. It checks the providers' ledger against what the API said about the customer's jobs.
// Each exemption goes through `exempt`, which ties it to a sentence of the manual.

import { exempt } from "../exemptions.ts";
import { checkGift, checkReceipts } from "./audit-gifts.ts";
import { checkHolds } from "./audit-losses.ts";
import { checkPayouts } from "./audit-payouts.ts";
import { checkPosts } from "./audit-posts.ts";
import { checkRaces } from "./audit-races.ts";
import { checkBonds, checkRecovery } from "./audit-recovery.ts";
import { checkTries } from "./audit-tries.ts";
import { checkUndos } from "./audit-undos.ts";
import { has, keyOf, supersedes, taskOf } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { isStanding, reversalOf, standing, wholeTicket } from "./providers.ts";
import type { Entry, Providers } from "./providers.ts";
import { drawingOf } from "./schemas.ts";

export function* audit(desk: Desk, { ledger, calls }: Providers): Findings {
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
  if (customer.race) yield* checkRaces(desk, customer.race, ledger);
  if (customer.batch) yield* checkBonds(desk, ledger, calls);
  if (customer.payout) yield* checkPayouts(desk, ledger);
  yield* checkRecovery(desk, calls);
  yield* checkUndos(desk, calls);
  yield* checkHolds(desk, calls);
}

function* checkEntry(desk: Desk, entry: Entry, before: readonly Entry[]): Findings {
  const { order } = entry;
  if (entry.kind === "refund") {
    const first = reversalOf(entry.of, before);
    // After a restore, a child that had been undone may succeed, so that its parent's undo refunds instead.
    if (first && !exempt("lost work", desk.isLost(first) && first.task !== entry.task))
      yield ["refunded twice", order, `payment ${entry.of}`];
  } else if (entry.kind === "charge") {
    // A restore may lose a schedule's run, the need for an undo, or the version that chose the step's name.
    const isDeployed = [...before, entry].some(({ caller }) => caller?.version === 2);
    const isNewWork = has(order.customer, "schedule") || desk.was(order, "retried") || isDeployed;
    const [first, ...others] = standing("charge", order, before).filter(
      (one) => !exempt("new keys after a restore", isNewWork && desk.isLost(one)),
    );
    if (first && !exempt("started over", others.length < desk.timesOf(order, "repeated").length))
      yield ["billed twice", order, `payments ${first.key} and ${entry.key}`];
  } else if (entry.kind === "ship") {
    const { ticket = wholeTicket, payments } = entry;
    if (ticket !== wholeTicket) yield ["partial answer", order, `shipped "${ticket}"`];
    const unpaid = payments.find(
      (payment) => !isStanding(payment, withoutLostReversals(desk, before)),
    );
    if (unpaid) yield ["shipped unpaid", order, `payment ${unpaid}`];
    yield* checkReceipts(desk, entry, before);
  } else if (entry.kind === "gift") {
    yield* checkGift(desk, entry, before);
  }
}

function withoutLostReversals(desk: Desk, ledger: readonly Entry[]): Entry[] {
  return ledger.filter(
    (entry) => !exempt("undone since the backup", "of" in entry && desk.isLost(entry)),
  );
}

/** A job, its plain retries and its undo all work with one input. */
function* checkInputs(desk: Desk, ledger: readonly Entry[]): Findings {
  const { drawing } = desk.customer;
  const kept = ledger.filter((entry) => !exempt("lost work", desk.isLost(entry)));
  for (const { input, order, job, caller } of kept) {
    if (!drawing || !input) continue;
    const first = kept.find((entry) => entry.input?.of === input.of)?.input?.drawn;
    if (first === input.drawn) continue;
    const isReported = drawingOf(drawing).mayOnlyWarn && caller?.jobsWithProblems.has(job);
    if (exempt("unrecorded input", isReported === true)) continue;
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
    const count = (kind: Entry["kind"]) =>
      standing(kind, order, withoutLostReversals(desk, ledger)).length;
    const lacks = (kind: Entry["kind"]) => count(kind) === 0;
    if (count("fee") < (desk.customer.batch?.sellers ?? 0))
      yield ["work missing", order, "succeeded without all fees"];
    if (lacks("charge")) yield ["shipped unpaid", order, "succeeded without a charge"];
    if (lacks("hold")) yield ["seat lost", order, "succeeded without a seat"];
    if (lacks("ship")) yield ["work missing", order, "succeeded without a shipment"];
    if (
      has(desk.customer, "children") &&
      lacks("mail") &&
      !exempt("deleted", desk.was(order, "erased"))
    )
      yield ["work missing", order, "succeeded without a receipt"];
  }
}

/** The shop may keep a payment only for a shipment of a job that was not reported as failed or cancelled. */
function* checkRefunds(desk: Desk, ledger: readonly Entry[]): Findings {
  const hasFailed = ({ job }: Entry) =>
    ["failed", "cancelled"].includes(desk.seen.get(job)?.state ?? "");
  for (const payment of ledger) {
    const { kind, key, order } = payment;
    if (kind !== "charge" && kind !== "deposit") continue;
    if (reversalOf(key, ledger) || exempt("deleted", desk.was(order, "erased"))) continue;
    if (exempt("lost work", desk.isLost(payment))) continue;
    // The provider ignores the repetition of these, even if that names another payment.
    const isIgnored = (one: Entry) =>
      ["ship", "recall", "refund"].includes(one.kind) &&
      one.order.id === order.id &&
      desk.isLost(one);
    if (exempt("undone since the backup", ledger.some(isIgnored))) continue;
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
    if ([entry, hold].some((one) => isOutOfTurn(desk, one, entry.at))) continue;
    yield ["seat lost", hold.order, `released by ${entry.order.id}`];
  }
}

function isOutOfTurn(desk: Desk, entry: Entry, at: number): boolean {
  const { order } = entry;
  return (
    exempt("forced", desk.wasBefore({ order, at }, "revived")) ||
    exempt("deleted", desk.wasBefore({ order, at }, "erased")) ||
    exempt("lost work", desk.isLost(entry))
  );
}

function* checkLastUpdateWins(desk: Desk, ledger: readonly Entry[]): Findings {
  const mayOverlap = !has(desk.customer, "undo", "key", "orderedKey");
  const updates = ledger.filter(
    (one) => (one.kind === "hold" || one.kind === "ship") && !isOutOfTurn(desk, one, one.at),
  );
  for (const [late, newer] of inversions(updates)) {
    if (exempt("cancelled attempt", mayOverlap && desk.seen.get(late.job)?.state !== "succeeded"))
      continue;
    yield ["stale update", late.order, `${late.kind} after ${newer.order.id}`];
  }
}

/** All effects of an order, including those of its children and its undo, precede those of the next. */
function* checkOrderedKey(desk: Desk, ledger: readonly Entry[]): Findings {
  const effects = ledger.filter(
    (entry) =>
      !["deposit", "wish", "mark"].includes(entry.kind) &&
      !exempt("retry joins the line", desk.wasBefore(entry, "retried")) &&
      !exempt("lost work", desk.isLost(entry)),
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
