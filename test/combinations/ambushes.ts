// The operations that wait until a provider is being called. A random moment would rarely fall between the start of a
// step and the record of its outcome.

import { restart, rollOut } from "./cluster-operations.ts";
import { has } from "./customers.ts";
import { isUnfinished, type Desk, type World } from "./desk.ts";
import { choicesFor, operate } from "./job-operations.ts";
import type { Source } from "./providers.ts";
import { pause } from "./virtual-time.ts";

const waitMsMax = 8_000;
/** By then, the leader has usually declared a crashed worker lost. */
const lossMs = 20_000;

/** Returns whether it has made this move. It draws from `world.ambushes`, so that it shifts no other move. */
export async function ambush(world: World, desk: Desk): Promise<boolean> {
  const { ambushes: random, cluster, providers, without } = world;
  const hasOptions = has(desk.customer, "once", "stepRetry", "stepTimeout", "backoffList");
  if (!random.chance(hasOptions ? 0.2 : 0.04)) return false;
  const others = hasOptions ? (["crash", "drain", "deploy", "restart", "cancel"] as const) : [];
  const operation = random.pick(["crash", "failover", ...others] as const);
  if (without.includes(operation)) return false;

  if (operation === "failover") await cluster.addStandby();
  if (!(await desk.listOrders()).some(isUnfinished)) await desk.placeOrder();
  const source = await nextCall(world, hasOptions ? ["reached", "post", "try"] : undefined);
  providers.stalled = source;
  await pause(random.pick([0, 0, 3, 20, 100]));
  if (operation === "failover") await failOver(world, desk, source);
  else if (operation === "restart") await restart(world, desk);
  else if (operation === "deploy") await rollOut(world);
  else if (source && operation === "cancel") await cancel(world, desk, source);
  else if (source) await stopHost(world, desk, source, operation === "crash");
  providers.stalled = undefined;
  return true;
}

function nextCall(
  { providers, ambushes }: World,
  kinds: readonly string[] | undefined,
): Promise<Source | undefined> {
  const called = new Promise<Source>((resolve) => {
    providers.watcher = (source, kind) => {
      if (kinds ? kinds.includes(kind) && ambushes.chance(0.6) : true) resolve(source);
    };
  });
  const late = pause(waitMsMax).then(() => undefined);
  return Promise.race([called, late]).finally(() => (providers.watcher = undefined));
}

async function failOver(world: World, desk: Desk, source: Source | undefined): Promise<void> {
  await desk.depositsSent();
  if (source) world.report.hit("failover", desk.customer.features);
  world.report.say("the leader dies, and its standby takes over");
  await world.cluster.failOver();
}

async function cancel(world: World, desk: Desk, { order }: Source): Promise<void> {
  const job = (await desk.listOrders()).find((one) => desk.orderOf(one).id === order.id);
  const choice = job && choicesFor(world, desk, job).find(([name]) => name === "cancel");
  if (choice) await operate(world, desk, job, choice);
}

async function stopHost(world: World, desk: Desk, source: Source, isCrash: boolean): Promise<void> {
  const { cluster, ambushes, report } = world;
  const host = cluster.hosts.find((one) => one === source.caller);
  if (!host) return;
  report.hit(isCrash ? "crash" : "drain", desk.customer.features);
  if (isCrash) await desk.depositsSent().then(() => cluster.crash(host));
  else cluster.drain(host, 1);
  await cluster.addHost();
  if (isCrash && ambushes.chance(0.7)) await pause(lossMs);
}
