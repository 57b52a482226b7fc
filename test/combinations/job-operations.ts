// What the staff do to the jobs of one customer. Each operation counts as a hit only if it has affected a job.

import type { QueueRecovery } from "../../src/client/named/queue-types.ts";
import type { NamedRetryOptions } from "../../src/client/named/types.ts";
import { SkeinError } from "../../src/protocol/errors.ts";
import type { JobView } from "../../src/protocol/views.ts";
import { mayStayBehind } from "./audit-recovery.ts";
import { has, taskOf, type Customer } from "./customers.ts";
import { isGift, isNotice, isRetriable, isUnfinished, type Desk, type World } from "./desk.ts";
import type { Operation } from "./pairs.ts";
import { entriesOf } from "./providers.ts";

/** Resolves to whether it has affected a job. */
type Act = (world: World, desk: Desk, job: JobView) => Promise<boolean>;
export type Choice = readonly [operation: Operation, act: Act];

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

type RetryOptions = Pick<NamedRetryOptions, "fromStart" | "again" | "from" | "later">;

function retryWith(options: RetryOptions): Act {
  return async (world, desk, job) => {
    const { ledger } = world.providers;
    const order = desk.orderOf(job);
    const at = Date.now();
    const from = entriesOf("post", ledger).length;
    const overruled = await retryOrForce(world, job, options);
    const discardsSteps = Boolean(options.from ?? options.fromStart ?? options.again);
    const rerun = { order, overruled, from, until: entriesOf("post", ledger).length };
    if (discardsSteps) desk.reruns.push(rerun);
    if (overruled) desk.forcedRetries.push(rerun);
    desk.note(order, "retried", at);
    if (overruled && (discardsSteps || job.task === "transfer")) desk.note(order, "forced", at);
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
    if (overruled && isStale) desk.note(order, "revived", at);
    return true;
  };
}

/** Returns the refusal that it has overruled with `force`, or the empty string. */
async function retryOrForce(world: World, job: JobView, options: RetryOptions): Promise<string> {
  const { cluster, report, staff, without } = world;
  try {
    await cluster.client.retryJob(job.id, options);
    return "";
  } catch (error) {
    if (!(error instanceof SkeinError) || !error.details?.["needsForce"]) throw error;
    // An undo is owed in any case.
    if (!job.undoOf && !without.includes("heedsRefusals") && staff.chance(0.5)) throw error;
    report.say(`forced: ${error.message}`);
    await cluster.client.retryJob(job.id, { ...options, force: true });
    return error.message;
  }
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

const bulkRetry: Act = (world, desk, job) =>
  retryInBulk(world.random.pick(["queue", "filter", "fromStart"]))(world, desk, job);

type BulkWay = "queue" | "selection" | "filter" | "ids" | "fromStart";

/** The first two ways are calls of the producer, and the others are requests of the CLI and the dashboard. */
export function retryInBulk(way: BulkWay, ...terms: string[]): Act {
  return async (world, desk, job) => {
    const { cluster, report } = world;
    const request = { known: new Set(desk.seen.keys()), at: Date.now() };
    const state = job.state === "failed" ? "failed" : "cancelled";
    const filter = [`queue:${job.queue} state:failed,cancelled`, ...terms].join(" ");
    const timeout = "10s";
    const send = {
      queue: () => cluster.jobs.queue(job.queue).retry({ state, timeout }),
      selection: () => cluster.jobs.where({ task: job.task, state }).retry({ timeout }),
      filter: () => cluster.client.retryJobs({ filter }),
      ids: () => cluster.client.retryJobs({ ids: [job.id] }),
      fromStart: () => cluster.client.retryJobs({ filter, fromStart: true }),
    };
    const { done } = await send[way]();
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

export function recoverAs(restartUndone: boolean): Choice {
  const act: Act = async (world, desk) =>
    (await recoverWith(world, desk, { restartUndone, timeout: "10s" })).done > 0;
  return ["recover", act];
}

/** With all providers back, one call must retry every failed order that is still wanted. */
export async function recoverAll(world: World, desk: Desk): Promise<void> {
  const failed = (await desk.listOrders()).filter(({ state }) => state === "failed");
  const result = await recoverWith(world, desk, { restartUndone: true, timeout: "5m" });
  for (const job of await desk.listOrders()) {
    if (!isRetriable(job) || !failed.some(({ id }) => id === job.id)) continue;
    if (!mayStayBehind(desk, job, result, world.providers))
      world.report.fault("not recovered", desk.describe(job));
  }
}

async function recoverWith(world: World, desk: Desk, request: QueueRecovery) {
  const bulk = { known: new Set(desk.seen.keys()), at: Date.now() };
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
  { known, at }: { known: ReadonlySet<string>; at: number },
): Promise<readonly JobView[]> {
  const all = await desk.list();
  const retries = all.filter(({ id, retryOf }) => retryOf !== null && !known.has(id));
  for (const retry of retries) {
    const order = desk.orderOf(retry);
    desk.bulkRetries.add(retry.id);
    desk.note(order, "retried", at);
    const original = desk.seen.get(retry.retryOf ?? "");
    const parent = original?.childOf?.job;
    // A parent that is still running may have retried its child meanwhile.
    const hadParentEnded = Date.parse(desk.seen.get(parent ?? "")?.ended ?? "") < at;
    if (hadParentEnded && retry.childOf?.job === parent)
      report.fault("retried without its parent", desk.describe(retry));
    const wasCancelled = original?.state === "cancelled" && parent === undefined;
    if ((wasCancelled || desk.withdrawn.has(order.id)) && !retry.undoOf)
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
export const retryTransfer: Choice = ["retryChild", retryWith({})];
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
  if (job.task === "transfer")
    return isRetriable(job) ? [retryTransfer, ["bulkRetry", retryInBulk("ids")]] : [];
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
