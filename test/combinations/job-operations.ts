// What the staff do to the jobs of one customer. Each operation counts as a hit only if it has affected a job.

import type { NamedRetryOptions } from "../../src/client/named/types.ts";
import { SkeinError } from "../../src/protocol/errors.ts";
import type { JobView } from "../../src/protocol/views.ts";
import { has, taskOf } from "./customers.ts";
import { isRetriable, isUnfinished, type Desk, type World } from "./desk.ts";
import type { Operation } from "./pairs.ts";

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
  return async ({ cluster }, desk, job) => {
    const order = desk.orderOf(job);
    await cluster.client.retryJob(job.id, options);
    desk.note(order, "retried");
    const repeatsPayment =
      options.fromStart || (options.from === "hold" && options.later === "repeat");
    if (options.again || (repeatsPayment && !has(desk.customer, "undo")))
      desk.note(order, "repeated");
    await desk.list();
    const isStale = [...desk.seen.values()].some(
      (other) => desk.orderOf(other).placedAt > order.placedAt,
    );
    if (isStale) desk.note(order, "revived");
    return true;
  };
}

const retryFromStep: Act = (world, desk, job) => {
  const from = world.random.pick(["hold", "hold", "hold", "write", "ship"]);
  const later = world.random.pick(["keep", "repeat"] as const);
  return retryWith({ from, later })(world, desk, job);
};

/** It uses either the producer's call or the request of `skein job retry --filter`. */
const bulkRetry: Act = async ({ cluster, random, report }, desk, job) => {
  const known = new Set(desk.seen.keys());
  const state = job.state === "failed" ? "failed" : "cancelled";
  const way = random.pick(["queue", "filter", "fromStart"]);
  const fromStart = way === "fromStart";
  const filter = `queue:${job.queue} state:failed,cancelled`;
  const { done } =
    way === "queue"
      ? await cluster.jobs.queue(job.queue).retry({ state })
      : await cluster.client.retryJobs({ filter, fromStart });
  report.say(`retried ${done} (${way})`);
  const all = await desk.list();
  const retries = all.filter(({ id, retryOf }) => retryOf !== null && !known.has(id));
  for (const order of retries.map((retry) => desk.orderOf(retry))) {
    desk.note(order, "retried");
    if (fromStart && !has(desk.customer, "undo")) desk.note(order, "repeated");
  }
  const places = retries
    .filter(({ task }) => task === taskOf(desk.customer))
    .map(({ retryOf }) => all.findIndex(({ id }) => id === retryOf));
  if (places.some((place, i) => place < (places[i - 1] ?? 0)))
    report.fault("retried out of order", `queue ${job.queue} did not start with its oldest job`);
  return done > 0;
};

const erase: Act = async ({ cluster }, desk, job) => {
  const { jobs } = await cluster.client.deleteJob(job.id);
  desk.note(desk.orderOf(job), "erased");
  return jobs > 0;
};

const bulkDelete: Act = async ({ cluster }, desk, { queue, task }) => {
  const { items, done } = await cluster.client.deleteJobs({
    filter: `queue:${queue} task:${task} state:unfinished`,
  });
  for (const { id, ok } of items) {
    const job = desk.seen.get(id);
    if (ok && job) desk.note(desk.orderOf(job), "erased");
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

export const retryUndo: Choice = ["retryUndo", retryWith({})];

/** The operations that make sense for a job. A repeated one is more likely. */
export function choicesFor({ customer }: Desk, job: JobView): readonly Choice[] {
  const inBulk: Choice = ["bulkRetry", bulkRetry];
  if (job.undoOf) return isRetriable(job) ? [retryUndo, retryUndo, inBulk] : [];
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
  if (job.state === "succeeded") return [...removals, ["retryAgain", retryWith({ again: true })]];
  const retries: Choice[] = [
    ["retry", retryWith({})],
    ["retryFromStart", retryWith({ fromStart: true })],
    ["retryFromStep", retryFromStep],
    inBulk,
  ];
  // Only such a job can be resumed from a step, so those pairs would otherwise be rare.
  if (has(customer, "steps") && !has(customer, "undo"))
    retries.push(["retryFromStep", retryFromStep], ["retryFromStep", retryFromStep]);
  return [...retries, ...retries, ...removals, ["delete", erase]];
}

export async function operate(
  world: World,
  desk: Desk,
  job: JobView,
  [operation, act]: Choice,
): Promise<void> {
  const { report } = world;
  const { customer } = desk;
  report.say(`${operation}: ${desk.describe(job)}`);
  try {
    if (await act(world, desk, job)) report.hit(operation, customer.features);
  } catch (error) {
    const isRefusal =
      error instanceof SkeinError &&
      ["conflict", "invalid", "not_found", "stalled"].includes(error.code);
    if (!isRefusal) throw error;
    report.say(`refused: ${error.message}`);
    // Skein must refuse to resume a job that was undone, so this pair cannot occur in any other way.
    if (operation === "retryFromStep" && error.code === "conflict" && has(customer, "undo"))
      report.hit(operation, ["undo"]);
  }
}
