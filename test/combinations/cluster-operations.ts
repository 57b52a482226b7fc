// The operations on the cluster and its processes.

import { has, supersedes } from "./customers.ts";
import { isRetriable, isUnfinished, type Desk, type CommitLoss, type World } from "./desk.ts";
import { choicesFor, operate, type Choice } from "./job-operations.ts";
import type { Operation } from "./pairs.ts";
import { pause } from "./virtual-time.ts";

/** A new order may be delayed, but it waits for nothing else. */
const startMsMax = 10_000;

/** Restarts a process with the newest code. The old one may leave before its replacement has arrived. */
export async function drain({ cluster, providers, random, report }: World): Promise<void> {
  const host = random.pick(cluster.hosts);
  for (const { caller, order } of providers.inFlight) {
    if (caller === host) report.hit("drain", order.customer.features);
  }
  cluster.drain(host, random.pick([1, 150, 2_000]));
  await pause(random.pick([0, 0, 1_500]));
  await cluster.addHost();
}

/** Begins a rolling deploy, which later drains continue. */
export async function deploy(world: World): Promise<void> {
  const { cluster } = world;
  if (cluster.version > 1) return drain(world);
  cluster.version = 2;
  await cluster.addHost();
}

/** Replaces all processes of the first version. */
export async function rollOut({ cluster, random }: World): Promise<void> {
  cluster.version = 2;
  await cluster.addHost();
  for (const host of cluster.hosts.filter(({ version }) => version === 1))
    cluster.drain(host, random.pick([1, 150, 2_000]));
}

export async function restart(world: World, desk: Desk): Promise<void> {
  await hitUnfinished(world, desk, "restart");
  await desk.depositsSent();
  world.report.say("the master restarts");
  await world.cluster.restartMaster();
}

export async function restore(world: World, desk: Desk): Promise<void> {
  const { cluster, providers, random, report } = world;
  const backup = cluster.backUp();
  const backupAt = Date.now();
  const known = new Set(providers.ledger.filter((entry) => !desk.unacknowledged.has(entry)));
  const withdrawn = new Set(desk.withdrawn);
  report.say("a backup is taken");
  await pause(random.pick([300, 1_500, 3_000]));
  await desk.depositsSent();
  cluster.destroy();
  report.say("the cluster is lost, and its backup is restored");
  const entries = new Set(providers.ledger.filter((entry) => !known.has(entry)));
  const loss: CommitLoss = { backupAt, restoredAt: Date.now(), entries };
  desk.losses.push(loss);
  desk.withdrawn = withdrawn;
  const isNoticed = reportsLosses(world, desk) || !world.without.includes("everyLoss");
  await cluster.restore(backup, isNoticed);
  await hitUnfinished(world, desk, "restore");
  if (!isNoticed) return;
  await workDuringHold(world, desk);
  await acknowledge(world, desk, loss);
}

export function reportsLosses({ without }: World, { customer }: Desk): boolean {
  return has(customer, "once") && !without.includes("knownLoss");
}

/** Gives the jobs every chance to run: time, a cancel that calls for an undo, a new order, a retry and a restart. */
async function workDuringHold(world: World, desk: Desk): Promise<void> {
  const { random, staff, without } = world;
  const job = (await desk.listOrders()).findLast(isUnfinished);
  const cancel = job && choicesFor(world, desk, job).find(([name]) => name === "cancel");
  if (cancel && random.chance(0.4)) await operate(world, desk, job, cancel);
  if (job) while (desk.wasDisrupted(Date.now(), Date.now())) await pause(500);
  if (!without.includes("everyLoss")) {
    if (!has(desk.customer, "schedule") && staff.chance(0.7)) await placeNewOrder(world, desk);
    const ended = (await desk.listOrders()).find(isRetriable);
    const retries = ended ? choicesFor(world, desk, ended).filter(isRetry) : [];
    if (ended && retries.length > 0 && staff.chance(0.3))
      await operate(world, desk, ended, staff.pick(retries));
    if (staff.chance(0.15)) await restart(world, desk);
  }
  await pause(random.pick([500, 4_000, 8_000]));
}

function isRetry([name]: Choice): boolean {
  return name === "retry" || name === "bulkRetry" || name === "recover";
}

/** It must run, unless it has to follow an earlier order. */
async function placeNewOrder({ providers, report }: World, desk: Desk): Promise<void> {
  const since = Date.now();
  await desk.placeOrder();
  if (supersedes(desk.customer) || has(desk.customer, "key", "orderedKey")) return;
  const hasRun = () => providers.calls.some(({ order }) => order.placedAt >= since);
  while (!hasRun() && Date.now() < since + startMsMax) await pause(500);
  if (!hasRun()) report.fault("starved", "a new order did not start before the acknowledgement");
}

/** The receipts have a queue of their own, which may be released first or last. */
async function acknowledge(world: World, desk: Desk, loss: CommitLoss): Promise<void> {
  const { cluster, report, staff, without } = world;
  const times = (loss.acknowledgedAt = { orders: Infinity, mail: Infinity });
  const isVaried = !without.includes("everyLoss");
  const first = isVaried ? staff.pick(["all", "orders", "mail"] as const) : "all";
  if (first !== "all") {
    times[first] = Date.now();
    report.say(`the loss is acknowledged for the ${first}`);
    const queue = first === "mail" ? first : desk.customer.name;
    // Only a queue that exists can be acknowledged.
    await cluster.jobs.queue(queue).set({ paused: false });
    await cluster.client.acknowledgeLoss("all", { queue });
    await pause(4_000);
  }
  times.orders = Math.min(times.orders, Date.now());
  times.mail = Math.min(times.mail, Date.now());
  report.say("the loss is acknowledged");
  await cluster.client.acknowledgeLoss("all");
  loss.hadNoRetries = isVaried && staff.chance(0.5);
  if (loss.hadNoRetries) await cluster.client.acknowledgeLoss("all", { retries: true });
}

async function hitUnfinished({ report }: World, desk: Desk, operation: Operation): Promise<void> {
  if ((await desk.listOrders()).some(isUnfinished)) report.hit(operation, desk.customer.features);
}
