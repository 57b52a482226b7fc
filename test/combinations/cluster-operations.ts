// The operations on the cluster and its processes.

import { has } from "./customers.ts";
import { isUnfinished, type Desk, type Loss, type World } from "./desk.ts";
import { choicesFor, operate } from "./job-operations.ts";
import type { Operation } from "./pairs.ts";
import { pause } from "./virtual-time.ts";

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
  const loss: Loss = { backupAt, restoredAt: Date.now(), entries };
  desk.losses.push(loss);
  desk.withdrawn = withdrawn;
  const isReported = reportsLosses(world, desk);
  const batch = await cluster.restore(backup, isReported ? backupAt : undefined);
  await hitUnfinished(world, desk, "restore");
  if (isReported) loss.acknowledged = await acknowledge(world, desk, batch);
}

export function reportsLosses({ without }: World, { customer }: Desk): boolean {
  return has(customer, "once") && !without.includes("knownLoss");
}

/** Gives the jobs time to reach their posts, and perhaps an undo, before it releases them. */
async function acknowledge(world: World, desk: Desk, batch: number) {
  const { cluster, random, report } = world;
  const job = (await desk.listOrders()).findLast(isUnfinished);
  const cancel = job && choicesFor(world, desk, job).find(([name]) => name === "cancel");
  if (cancel && random.chance(0.4)) await operate(world, desk, job, cancel);
  if (job) while (desk.wasDisrupted(Date.now(), Date.now())) await pause(500);
  await pause(random.pick([500, 4_000, 8_000]));
  const jobs = (await cluster.client.loss(batch)).items.map(({ id }) => id);
  const at = Date.now();
  report.say(`the loss is acknowledged, which releases ${jobs.join(", ") || "nothing"}`);
  await cluster.client.acknowledgeLoss(batch);
  return { at, jobs };
}

async function hitUnfinished({ report }: World, desk: Desk, operation: Operation): Promise<void> {
  if ((await desk.listOrders()).some(isUnfinished)) report.hit(operation, desk.customer.features);
}
