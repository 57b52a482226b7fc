// The operations on the cluster and its processes.

import { isUnfinished, type Desk, type World } from "./desk.ts";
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
  const known = new Set(providers.ledger.filter((entry) => !desk.unacknowledged.has(entry)));
  const withdrawn = new Set(desk.withdrawn);
  report.say("a backup is taken");
  await pause(random.pick([300, 1_500, 3_000]));
  await desk.depositsSent();
  cluster.destroy();
  report.say("the cluster is lost, and its backup is restored");
  for (const entry of providers.ledger) if (!known.has(entry)) desk.note(entry.order, "rewound");
  desk.withdrawn = withdrawn;
  await cluster.restore(backup);
  await hitUnfinished(world, desk, "restore");
}

async function hitUnfinished({ report }: World, desk: Desk, operation: Operation): Promise<void> {
  if ((await desk.listOrders()).some(isUnfinished)) report.hit(operation, desk.customer.features);
}
