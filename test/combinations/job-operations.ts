// What the staff do to the jobs of one customer. Each operation counts as a hit only if it has affected a job.

import type { QueueRecovery } from "../../src/client/named/queue-types.ts";
import type { NamedRetryOptions } from "../../src/client/named/types.ts";
import { SkeinError } from "../../src/protocol/errors.ts";
import type { JobView } from "../../src/protocol/views.ts";
import { exempt } from "../exemptions.ts";
import { mayRepeatPost } from "./audit-posts.ts";
import { wasCompensated } from "./audit-recovery.ts";
import { has, supersedes, taskOf, type Customer } from "./customers.ts";
import { isGift, isNotice, isRetriable, isUnfinished, type Desk, type World } from "./desk.ts";
import type { Operation } from "./pairs.ts";
import { entriesOf, postRefused } from "./providers.ts";

/** Resolves to whether it has affected a job. */
type Act = (world: World, desk: Desk, job: JobView) => Promise<boolean>;
type Choice = readonly [operation: Operation, act: Act];

const cancel: Act = async ({ cluster }, _desk, { id }) => {
  const { state } = await cluster.client.cancelJob(id);
  return state !== "succeeded" && state !== "failed";
};

const bulkCancel: Act = async ({ cluster }, _desk, { queue, task }) => {
  const { done } = await cluster.client.cancelJobs({ filter: `queue:${queue} task:${task}` });
  return done > 0;
};

/** Where Skein does not replace the earlier job, the application cancels it first. */
const replace: Act = async (world, desk, job) => {
  const { customer } = desk;
  const isAutomatic =
    customer.overlap === "replace" &&
    has(customer, "unique", "schedule") &&
    !has(customer, "reuseId");
  if (!isAutomatic) await cancel(world, desk, job);
  await desk.placeOrder();
  const [newest] = await desk.listOrders();
  return newest?.id !== job.id && desk.seen.get(job.id)?.state === "cancelled";
};

function retryWith(
  options: Pick<NamedRetryOptions, "fromStart" | "again" | "from" | "later">,
): Act {
  return async ({ cluster, providers: { ledger }, report }, desk, job) => {
    const order = desk.orderOf(job);
    const at = Date.now();
    const from = entriesOf("post", ledger).length;
    const { warnings = [] } = await cluster.client.retryJob(job.id, options);
    const text = warnings.filter((one) => one.includes("repeat")).join(" ");
    if (text && desk.customer.posting) report.say(`warned: ${text}`);
    if (options.from ?? options.fromStart ?? options.again)
      desk.warnings.push({ order, text, from, until: entriesOf("post", ledger).length });
    desk.note(order, "retried", at);
    if (options.fromStart && isGift(job)) noteRestart(desk, job, at);
    if (!job.undoOf) desk.withdrawn.delete(order.id);
    const discardsGifts = options.from !== undefined && !isLate(desk.customer, options.from);
    if (discardsGifts) desk.note(order, "discarded", at);
    const repeatsPayment =
      (options.fromStart && !isGift(job) && !isNotice(job)) ||
      (discardsGifts && options.later === "repeat");
    if (options.again || (repeatsPayment && !has(desk.customer, "undo")))
      desk.note(order, "repeated", at);
    await desk.list();
    const isStale = [...desk.seen.values()].some(
      (other) => desk.orderOf(other).placedAt > order.placedAt,
    );
    if (isStale) desk.note(order, "revived", at);
    return true;
  };
}

/** The undo of a child has already reversed what a restart repeats. */
function noteRestart(desk: Desk, child: JobView, at: number): void {
  if (!has(desk.customer, "childUndo")) desk.note(desk.orderOf(child), "child restarted", at);
}

/** Whether the step follows the order's payments and gifts. */
function isLate({ posting }: Customer, step: string): boolean {
  if (step === "announce" || step === "notice") return posting?.when === "afterPayment";
  return step === "write" || step === "ship";
}

const retryFromStep: Act = (world, desk, job) => {
  const rounds = desk.customer.gifts?.rounds.filter(({ isInStep }) => isInStep) ?? [];
  const steps = ["hold", "hold", "hold", "write", "ship", ...rounds.map(({ name }) => name)];
  const { screening, posting } = desk.customer;
  if (screening) steps.push("screen");
  if (posting?.by === "order") steps.push("announce", "announce", "announce");
  if (posting?.by === "invoke") steps.push("notice", "notice", "notice");
  const from = world.random.pick(steps);
  const later = world.random.pick(["keep", "repeat"] as const);
  return retryWith({ from, later })(world, desk, job);
};

/** A child that was undone can only start over. */
const retryChild: Act = (world, desk, job) =>
  retryWith({ fromStart: has(desk.customer, "childUndo") })(world, desk, job);

const retryNotice: Act = (world, desk, job) =>
  retryWith(world.random.pick([{}, { fromStart: true }, { from: "announce" }]))(world, desk, job);

/** The customer no longer wants an order that has failed. */
const cancelFailed: Act = async ({ cluster }, desk, job) => {
  await cluster.client.cancelJob(job.id);
  desk.withdrawn.add(desk.orderOf(job).id);
  return true;
};

/** It uses either the producer's call or the request of `skein job retry --filter`. */
const bulkRetry: Act = (world, desk, job) =>
  retryInBulk(world.random.pick(["queue", "filter", "fromStart"]))(world, desk, job);

function retryInBulk(way: "queue" | "filter" | "fromStart", ...terms: string[]): Act {
  return async (world, desk, job) => {
    const { cluster, report } = world;
    const fromStart = way === "fromStart";
    const request = { known: new Set(desk.seen.keys()), at: Date.now(), fromStart };
    const state = job.state === "failed" ? "failed" : "cancelled";
    const filter = [`queue:${job.queue} state:failed,cancelled`, ...terms].join(" ");
    const { done } =
      way === "queue"
        ? await cluster.jobs.queue(job.queue).retry({ state })
        : await cluster.client.retryJobs({ filter, fromStart });
    report.say(`retried ${done} (${[way, ...terms].join(" ")})`);
    await noteRetries(world, desk, request);
    return done > 0;
  };
}

/** Retries a child and its parent in either order, so that the requests or the new jobs overlap. */
export function retryBoth(child: JobView): Choice {
  const act: Act = async (world, desk, parent) => {
    const { random } = world;
    const areConcurrent = random.chance(0.25);
    let isAnyRetried = false;
    const retry = async (job: JobView) => {
      const fromStart = random.chance(0.5);
      const choice: Choice =
        areConcurrent || random.chance(0.3)
          ? [
              job === child ? "retryChild" : fromStart ? "retryFromStart" : "retry",
              retryWith({ fromStart }),
            ]
          : ["bulkRetry", retryInBulk(fromStart ? "fromStart" : "filter", `task:${job.task}`)];
      if (await operate(world, desk, job, choice)) isAnyRetried = true;
    };
    const jobs = random.chance(0.75) ? [child, parent] : [parent, child];
    if (areConcurrent) await Promise.all(jobs.map(retry));
    else for (const job of jobs) await retry(job);
    return isAnyRetried;
  };
  return ["retryBoth", act];
}

const recover: Act = async (world, desk, job) => {
  const { done, undos } = await recoverWith(world, desk, {
    state: job.state === "failed" || job.undoOf ? "failed" : "cancelled",
    restartUndone: world.random.chance(0.8),
    timeout: world.random.pick(["500ms", "10s"] as const),
  });
  return done + undos.length > 0;
};

/** With all providers back, one call must retry every failed order that is still wanted. */
export async function recoverAll(world: World, desk: Desk): Promise<void> {
  const { customer } = desk;
  const failed = (await desk.listOrders()).filter(({ state }) => state === "failed");
  // Without superseding orders, each has its own seat, so a late undo is harmless.
  const overtakenUndos = !supersedes(customer) && !has(customer, "orderedKey");
  const known = new Set(desk.seen.keys());
  const result = await recoverWith(world, desk, {
    restartUndone: true,
    overtakenUndos,
    timeout: "5m",
  });
  desk.lastRecovery = { known, response: JSON.stringify(result) };
  const orders = new Set([...desk.seen.values()].map((job) => desk.orderOf(job).id));
  for (const job of await desk.listOrders()) {
    const order = desk.orderOf(job);
    if (!isRetriable(job) || !failed.some(({ id }) => id === job.id)) continue;
    if (exempt("deleted", desk.was(order, "erased"))) continue;
    // The manual retry of a child ends the withdrawal, but not the order's own cancel.
    const isCancelled = desk.withdrawn.has(order.id) || Boolean(job.cancelledAfterFailure);
    if (exempt("cancelled after its failure", isCancelled)) continue;
    const refusal = result.refused.find(({ jobId }) => jobId === job.id);
    const isFutile = refusal?.message.includes("expected to fail again") === true;
    if (exempt("left by a recovery", !overtakenUndos && orders.size > 1 && !isFutile)) continue;
    const isAdvised = JSON.stringify(refusal ?? "").includes("--from ");
    // Any error in the batch reaches the `catch`, also that of a seller's bond.
    const hasUnbonded = world.providers.ledger.some(
      (one) => one.kind === "unbond" && one.order.id === order.id,
    );
    if (exempt("futile retry", isAdvised && (hasUnbonded || wasCompensated(desk, job)))) continue;
    const predatesLoss = desk.losses.some(
      (loss) =>
        order.placedAt <= loss.restoredAt &&
        Date.parse(job.ended ?? "") <= (loss.acknowledged?.at ?? 0),
    );
    // An order also stays behind if its undo is refused.
    const blamesLoss = [refusal, ...result.undos.filter(({ undoOf }) => undoOf === job.id)].some(
      (one) => one?.message?.includes("acknowledgement of the loss"),
    );
    if (exempt("ended before an acknowledgement", predatesLoss && blamesLoss)) continue;
    const isWithdrawn = desk.describe(job).endsWith(postRefused) && job.retryOf === null;
    if (
      exempt("once refused in bulk", !isWithdrawn && mayRepeatPost(order, world.providers.ledger))
    )
      continue;
    world.report.fault("not recovered", desk.describe(job));
  }
}

async function recoverWith(world: World, desk: Desk, request: QueueRecovery) {
  const bulk = { known: new Set(desk.seen.keys()), at: Date.now(), fromStart: false };
  const result = await world.cluster.jobs.queue(desk.customer.name).recover(request);
  world.report.say(`recovered with ${JSON.stringify(request)}: ${JSON.stringify(result)}`);
  const jobs = await noteRetries(world, desk, bulk);
  for (const { jobId, outcome } of result.undos) {
    const undo = jobs.find(({ id }) => id === jobId);
    if (undo && outcome === "succeeded" && undo.state !== "succeeded")
      world.report.fault("false success", desk.describe(undo));
  }
  return result;
}

/** Checks and notes the retries that a bulk call has added to the `known` jobs, and returns all jobs. */
async function noteRetries(
  { report }: World,
  desk: Desk,
  { known, at, fromStart }: { known: ReadonlySet<string>; at: number; fromStart: boolean },
): Promise<readonly JobView[]> {
  const all = await desk.list();
  const retries = all.filter(({ id, retryOf }) => retryOf !== null && !known.has(id));
  for (const retry of retries) {
    const order = desk.orderOf(retry);
    desk.bulkRetries.add(retry.id);
    desk.note(order, "retried", at);
    if (fromStart && !isGift(retry) && !isNotice(retry) && !has(desk.customer, "undo"))
      desk.note(order, "repeated", at);
    // A parent that starts over resumes no child, so the request itself has selected this one.
    const parent = desk.seen.get(retry.retryOf ?? "")?.childOf?.job;
    if (fromStart && !retry.undoOf && retries.some(({ retryOf }) => retryOf === parent))
      report.fault("retried with its parent", desk.describe(retry));
    else if (fromStart && isGift(retry)) noteRestart(desk, retry, at);
    if (desk.withdrawn.has(order.id) && !retry.undoOf)
      report.fault("cancel ignored", desk.describe(retry));
  }
  const places = retries
    .filter(({ task }) => task === taskOf(desk.customer))
    .map(({ retryOf }) => all.findIndex(({ id }) => id === retryOf));
  if (places.some((place, i) => place < (places[i - 1] ?? 0)))
    report.fault("retried out of order", "the queue did not start with its oldest job");
  return all;
}

const erase: Act = async ({ cluster }, desk, job) => {
  const at = Date.now();
  const { jobs } = await cluster.client.deleteJob(job.id);
  desk.note(desk.orderOf(job), "erased", at);
  return jobs > 0;
};

const bulkDelete: Act = async ({ cluster }, desk, { queue, task }) => {
  const at = Date.now();
  const { items, done } = await cluster.client.deleteJobs({
    filter: `queue:${queue} task:${task} state:unfinished`,
  });
  for (const { id, ok } of items) {
    const job = desk.seen.get(id);
    if (ok && job) desk.note(desk.orderOf(job), "erased", at);
  }
  return done > 0;
};

const cleanup: Act = async ({ cluster, random }, _desk, job) => {
  const state = job.state === "succeeded" || job.state === "failed" ? job.state : "cancelled";
  const { done } = random.chance(0.5)
    ? await cluster.jobs.queue(job.queue).delete({ state })
    : await cluster.client.deleteJobs({ filter: `queue:${job.queue} state:${state}` });
  return done > 0;
};

const retention: Act = async ({ cluster }, desk, job) => {
  const queue = cluster.jobs.queue(job.queue);
  await queue.set({ keep: "1h" });
  await cluster.expire(3_600_000);
  await queue.set({ keep: null });
  return !(await desk.list()).some(({ id }) => id === job.id);
};

export const retryAgain: Choice = ["retryAgain", retryWith({ again: true })];
export const retryUndo: Choice = ["retryUndo", retryWith({})];

/** The operations that make sense for a job. A repeated one is more likely. */
export function choicesFor({ without }: World, desk: Desk, job: JobView): readonly Choice[] {
  return allChoicesFor(desk, job).filter(([operation]) => !without.includes(operation));
}

function allChoicesFor({ customer }: Desk, job: JobView): readonly Choice[] {
  const inBulk: Choice = ["bulkRetry", bulkRetry];
  const inOrder: Choice = ["recover", recover];
  if (job.undoOf) return isRetriable(job) ? [retryUndo, retryUndo, inBulk, inOrder] : [];
  if (isGift(job)) return isRetriable(job) ? [["retryChild", retryChild]] : [];
  if (isNotice(job)) return isRetriable(job) ? [["retryChild", retryNotice], inBulk] : [];
  if (job.task !== taskOf(customer) || job.retriedBy !== undefined) return [];
  if (isUnfinished(job)) {
    const stops: Choice[] = [
      ["cancel", cancel],
      ["bulkCancel", bulkCancel],
      ["replace", replace],
      ["replace", replace],
    ];
    return [...stops, ...stops, ["delete", erase], ["bulkDelete", bulkDelete]];
  }
  const removals: Choice[] = [
    ["cleanup", cleanup],
    ["cleanup", cleanup],
    ["retention", retention],
  ];
  if (job.state === "succeeded") return [...removals, retryAgain];
  const retries: Choice[] = [
    ["retry", retryWith({})],
    ["retryFromStart", retryWith({ fromStart: true })],
    ["retryFromStep", retryFromStep],
    inBulk,
    inOrder,
  ];
  if (job.state === "failed") retries.push(["cancelFailed", cancelFailed]);
  // Only such a job can be resumed from a step, so those pairs would otherwise be rare.
  if (has(customer, "steps") && !has(customer, "undo"))
    retries.push(["retryFromStep", retryFromStep], ["retryFromStep", retryFromStep]);
  return [...retries, ...retries, ...removals, ["delete", erase]];
}

/** Resolves to whether the operation has affected a job. */
export async function operate(
  world: World,
  desk: Desk,
  job: JobView,
  [operation, act]: Choice,
): Promise<boolean> {
  const { report } = world;
  const { customer } = desk;
  report.say(`${operation}: ${desk.describe(job)}`);
  try {
    const isHit = await act(world, desk, job);
    if (isHit) report.hit(operation, customer.features);
    return isHit;
  } catch (error) {
    const isRefusal =
      error instanceof SkeinError &&
      ["conflict", "invalid", "not_found", "stalled"].includes(error.code);
    if (!isRefusal) throw error;
    report.say(`refused: ${error.message}`);
    // Skein must refuse to resume a job that was undone, so this pair cannot occur in any other way.
    if (operation === "retryFromStep" && error.code === "conflict" && has(customer, "undo"))
      report.hit(operation, ["undo"]);
    return false;
  }
}
