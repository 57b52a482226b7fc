// Faults of gateways, replicas and whole zones.

import { drawMs } from "../fault-ms.ts";
import type { SimServices } from "../world.ts";

/** Some faults last longer than the leader remembers a gateway. */
const longMs = 90_000;

export function injectGatewayFault({ world, random, gateways }: SimServices): void {
  if (gateways.size === 0) return;
  const gateway = random.pick([...gateways]);
  const ms = drawMs(world, 200, longMs);
  const what = random.between(0, 6);
  if (what === 0) gateway.kill();
  else if (what === 1) gateway.process.enter("SIGTERM", () => gateway.leave());
  else if (what === 2) gateway.process.stall(ms);
  else if (what === 3) cut(world, [gateway], [random.pick(world.workers)], ms);
  else if (what === 4) world.network.between(gateway.node, random.pick(world.workers).node).reset();
  else cut(world, [gateway], world.masters, ms);
}

export function injectReplicaFault({ world, random, processes }: SimServices): void {
  if (processes.size === 0) return;
  const replica = random.pick([...processes.values()]);
  const { life } = world.workers.find(({ node }) => node === replica.node) ?? {};
  const ms = random.chance(0.3) ? Infinity : drawMs(world, 500, longMs);
  const what = random.pick(["killed", "killed", "sick", "hung"] as const);
  if (what === "killed") life?.process.enter("kill", () => replica.crash("it is killed"));
  else replica.degrade(what, ms);
}

/** Cuts off one zone with its gateway, or the masters from all workers. */
export function cutZone({ world, random, gateways, counts }: SimServices): void {
  const { workers, masters } = world;
  const ms = drawMs(world, 5_000, 150_000);
  counts.zoneCuts++;
  if (random.chance(0.3)) return cut(world, masters, workers, ms);
  const { zone } = random.pick(workers).plan.labels;
  const [first] = gateways;
  const inside: Machine[] = workers.filter(({ plan }) => plan.labels["zone"] === zone);
  if (first && random.chance(0.5)) inside.push(first);
  const outside = [...masters, ...workers, ...gateways].filter((one) => !inside.includes(one));
  cut(world, inside, outside, ms);
}

interface Machine {
  readonly node: string;
}

function cut(
  { network, timeline }: SimServices["world"],
  these: readonly Machine[],
  those: readonly Machine[],
  ms: number,
): void {
  const [a, b] = [these, those].map((machines) => machines.map(({ node }) => node).join());
  timeline.trace(`the network between ${a} and ${b} is cut for ${ms} ms`);
  for (const one of these) for (const other of those) network.between(one.node, other.node).cut(ms);
}
