// The operations that wait until a provider is being called. A random moment would rarely fall between the start of a
// step and the record of its outcome.

import { restart, rollOut } from "./cluster-operations.ts";
import { has } from "./customers.ts";
import { isRetriable, isUnfinished, type Desk, type World } from "./desk.ts";
import { choicesFor, operate, recoverAs, retryInBulk, retryTransfer } from "./job-operations.ts";
import type { Choice } from "./job-operations.ts";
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

const retries: readonly Choice[] = [
  ...(["queue", "selection", "filter", "ids", "fromStart"] as const).map((way): Choice => [
    "bulkRetry",
    retryInBulk(way),
  ]),
  ["bulkRetry", retryInBulk("filter", "child:true")],
  recoverAs(false),
  recoverAs(true),
  recoverAs(true),
];

/**
 * A transfer fails, or a person cancels or marks it. Its order usually fails afterward, and the staff then retry in
 * bulk. Returns whether it has made this move.
 */
export async function decide(world: World, desk: Desk): Promise<boolean> {
  const { staff, providers, without } = world;
  if (without.includes("decide") || !desk.customer.payout || !staff.chance(0.12)) return false;
  const decision = staff.pick(["cancel", "failed", "succeeded", "none"] as const);
  providers.outages = staff.chance(0.8) ? ["transfer", "charge"] : ["transfer"];
  await desk.placeOrder();
  const source = await nextCall(world, ["verify"], 1);
  if (!source) return true;
  providers.stalled = source;
  if (decision !== "none") await endTransfer(world, desk, source, decision);
  providers.stalled = undefined;
  await pause(staff.pick([2_000, 8_000]));
  providers.outages = [];
  const jobs = (await desk.list()).filter(
    (job) => isRetriable(job) && !job.undoOf && desk.orderOf(job).id === source.order.id,
  );
  if (jobs.length === 0) return true;
  const job = staff.pick(jobs);
  const isById = job.task === "transfer" && staff.chance(0.3);
  await operate(world, desk, job, isById ? retryTransfer : staff.pick(retries));
  return true;
}

async function endTransfer(
  world: World,
  desk: Desk,
  { job: id, order }: Source,
  state: "cancel" | "failed" | "succeeded",
): Promise<void> {
  const { client } = world.cluster;
  const job = (await desk.list()).find((one) => one.id === id);
  if (!job || !isUnfinished(job)) return;
  const act = async () => {
    const at = Date.now();
    if (state === "cancel") await client.cancelJob(id);
    else await client.markTask(id, 0, state === "failed" ? { state } : { state, result: null });
    desk.note(order, state === "succeeded" ? "paid manually" : "transfer stopped", at);
    world.report.say(`its outcome is now "${state}"`);
    return true;
  };
  await operate(world, desk, job, ["decide", act]);
}

/** Cancels everything in the queue while an undo runs into an outage. Returns whether it has made this move. */
export async function cancelUndos(world: World, desk: Desk): Promise<boolean> {
  const { staff, cluster, providers, without } = world;
  if (without.includes("cancelUndos") || !has(desk.customer, "undo", "childUndo")) return false;
  if (!staff.chance(0.04)) return false;
  const filter = `queue:${desk.customer.name}`;
  await desk.placeOrder();
  if (!(await nextCall(world, ["hold", "gift"], 1))) return true;
  providers.outages = ["refund", "release"];
  const { items } = await cluster.client.cancelJobs({ filter });
  for (const { id, ok } of items) if (ok) desk.cancelledInBulk.add(id);
  const source = await nextCall(world, ["recall", "refund"], 1);
  await pause(staff.pick([0, 0, 100, 3_000]));
  const undo = (await desk.list()).find(({ id }) => id === source?.job);
  if (!undo || !isUnfinished(undo)) return true;
  const selection = staff.pick([{ filter }, { filter: `task:${undo.task}` }]);
  const act = () => cluster.client.cancelJobs(selection).then(() => true);
  await operate(world, desk, undo, ["cancelUndos", act]);
  await pause(staff.pick([0, 5_000]));
  providers.outages = [];
  return true;
}

function nextCall(
  { providers, ambushes }: World,
  kinds: readonly string[] | undefined,
  chance = 0.6,
): Promise<Source | undefined> {
  const called = new Promise<Source>((resolve) => {
    providers.watcher = (source, kind) => {
      if (kinds ? kinds.includes(kind) && ambushes.chance(chance) : true) resolve(source);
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
