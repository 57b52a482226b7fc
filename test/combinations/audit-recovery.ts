// The oracle for what bulk retries resume, and for the compensations of a batch.

import type { QueueRecoveryResult } from "../../src/client/named/queue-types.ts";
import type { JobView } from "../../src/protocol/views.ts";
import { exempt } from "../exemptions.ts";
import { mayRepeatPost } from "./audit-posts.ts";
import { has, supersedes, taskOf, type Order } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import {
  entriesOf,
  feesCalledOff,
  feesDown,
  noDeposit,
  postRefused,
  reversalOf,
} from "./providers.ts";
import type { Call, Entry, Providers } from "./providers.ts";

const ofProviders = [feesDown, feesCalledOff, postRefused];

/** No bulk retry reports a job as resumed that can only replay its error. */
export function* checkRecovery(desk: Desk, calls: readonly Call[]): Findings {
  for (const job of desk.seen.values()) {
    if (!desk.bulkRetries.has(job.id) || job.state !== "failed") continue;
    const order = desk.orderOf(job);
    const [from, until] = [Date.parse(job.created), Date.parse(job.ended ?? "")];
    const own = calls.filter(
      (one) => one.order.id === order.id && from <= one.at && one.at <= until,
    );
    const original = desk.seen.get(job.retryOf ?? "");
    const isSame = original?.state === "failed" && messageOf(original) === messageOf(job);
    // After the outages, a job with a provider's error has replayed that, whatever else it has done.
    const isReplayed =
      job.task === taskOf(desk.customer) &&
      from >= desk.outagesEndedAt &&
      ofProviders.some((text) => messageOf(job).includes(text));
    const hasCompensated = own.some(({ kind }) => kind === "unbond");
    if (exempt("deployed since", isSame && mayBeFixed(desk, original, from))) continue;
    if (isSame && own.length === 0) yield ["false success", order, desk.describe(job)];
    else if (isReplayed && !exempt("unfinished compensation", hasCompensated))
      yield ["false success", order, `it replayed its error: ${desk.describe(job)}`];
  }
}

/** Whether the order has thrown an error of its own, and version 2 was first seen between that and the retry. */
function mayBeFixed(desk: Desk, original: JobView, retriedAt: number): boolean {
  if (![noDeposit, feesCalledOff].includes(messageOf(original))) return false;
  return Date.parse(original.ended ?? "") <= desk.deployedAt && desk.deployedAt <= retriedAt;
}

function messageOf({ values }: JobView): string {
  return String(Object(values?.error).message);
}

/** Whether the last recovery may leave this failed order as it is. */
export function mayStayBehind(
  desk: Desk,
  job: JobView,
  { refused, undos }: QueueRecoveryResult,
  { ledger, calls }: Providers,
): boolean {
  const { customer } = desk;
  const order = desk.orderOf(job);
  if (exempt("deleted", desk.was(order, "erased"))) return true;
  // The manual retry of a child ends the withdrawal, but not the order's own cancel.
  const isCancelled = desk.withdrawn.has(order.id) || Boolean(job.cancelledAfterFailure);
  if (exempt("cancelled after its failure", isCancelled)) return true;
  // An order also stays behind if its undo is refused.
  const reasons = JSON.stringify([
    refused.find(({ jobId }) => jobId === job.id),
    undos.filter(({ undoOf }) => undoOf === job.id),
  ]);
  const isFutile = reasons.includes("fail again");
  const hasRivals =
    (supersedes(customer) || has(customer, "orderedKey")) &&
    [...desk.seen.values()].some((other) => desk.orderOf(other).id !== order.id);
  if (exempt("left by a recovery", hasRivals && !isFutile)) return true;
  const isDecided =
    desk.was(order, "transfer stopped") ||
    desk.was(order, "paid manually") ||
    [...desk.cancelledInBulk].some((child) => messageOf(job).includes(child));
  if (exempt("decided by a person", isDecided && reasons.includes("--force"))) return true;
  const hasTimedOut = messageOf(job) === noDeposit;
  if (exempt("futile retry", isFutile && (hasTimedOut || hasPassedFailure(desk, order, calls))))
    return true;
  const namesBranches = reasons.includes("branches that were open");
  if (exempt("open branch", namesBranches && hasPassedFailure(desk, order, calls))) return true;
  const gone = /`once`: job (\w+) is no longer retained/.exec(reasons)?.[1];
  const isGone = gone !== undefined && !desk.retained.some((id) => id.startsWith(gone));
  if (exempt("no longer retained", isGone)) return true;
  const predatesLoss = desk.losses.some(
    ({ restoredAt, acknowledgedAt, hadNoRetries }) =>
      !hadNoRetries &&
      order.placedAt <= restoredAt &&
      Date.parse(job.ended ?? "") <=
        Math.max(acknowledgedAt?.orders ?? 0, acknowledgedAt?.mail ?? 0),
  );
  if (exempt("ended before an acknowledgement", predatesLoss && reasons.includes("--retries")))
    return true;
  const isWithdrawn = messageOf(job) === postRefused && job.retryOf === null;
  return exempt("once refused in bulk", !isWithdrawn && mayRepeatPost(order, ledger));
}

/**
 * Whether the order has begun another step of its batch after the last try of one that never succeeded. A retry from a step
 * may keep that other step, which then follows a new try without calling its provider.
 */
function hasPassedFailure(desk: Desk, { id }: Order, calls: readonly Call[]): boolean {
  const batch = calls.filter(({ order, kind }) => order.id === id && /bond|fee/.test(kind));
  const wasRerun = desk.reruns.some(({ order }) => order.id === id);
  return batch.some(({ key, job, failedAt }, i) => {
    const later = batch.slice(i + 1);
    if (failedAt === undefined || later.some((one) => one.key === key)) return false;
    const mayBeKept = wasRerun && batch.some((one) => one.job !== job && one.key !== key);
    return mayBeKept || later.some(({ at }) => at >= failedAt);
  });
}

/** No retry continues with a bond that a `catch` has cancelled, or repeats the step that it was compensating for. */
export function* checkBonds(
  desk: Desk,
  ledger: readonly Entry[],
  calls: readonly Call[],
): Findings {
  for (const mark of entriesOf("mark", ledger)) {
    const reversal = mark.what === "bonded" && reversalOf(mark.key, ledger);
    if (!reversal || reversal.at > mark.at) continue;
    if (exempt("undone since the backup", desk.isLost(reversal))) continue;
    if (exempt("discarded", desk.wasBefore(mark, "discarded"))) continue;
    yield ["resumed past a compensation", mark.order, `${mark.job} used bond ${mark.key}`];
  }
  for (const fee of entriesOf("fee", ledger)) {
    if (exempt("discarded", desk.wasBefore(fee, "discarded"))) continue;
    const before = calls.filter(
      ({ at, job }) => at <= fee.at && job !== fee.job && !exempt("lost work", desk.mayBeLost(at)),
    );
    const compensation = before.find(({ job, of, failedAt }) => {
      if (!fee.bonds.includes(of ?? "") || desk.seen.get(job)?.state !== "failed") return false;
      const failures = before.filter((one) => one.job === job && one.key === fee.key);
      return failedAt === undefined || failures.length >= desk.customer.attempts;
    });
    if (compensation)
      yield ["resumed past a compensation", fee.order, `${fee.job} paid fee ${fee.key}`];
  }
}
