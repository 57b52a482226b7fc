// Plays one seed: a customer places orders while random operations and outages hit them. Then the providers recover,
// the staff retry the undos that have failed or run a recovery, and the ledger is audited.

import type { Random } from "../simulator/random.ts";
import { ambush, cancelUndos, decide } from "./ambushes.ts";
import { audit } from "./audit.ts";
import { deploy, drain, reportsLosses, restart, restore, rollOut } from "./cluster-operations.ts";
import { Cluster } from "./cluster.ts";
import { drawCustomer, has } from "./customers.ts";
import { Desk, isGift, isNotice, isRetriable, isUnfinished, type World } from "./desk.ts";
import {
  choicesFor,
  operate,
  recoverAll,
  retryAgain,
  retryBoth,
  retryUndo,
} from "./job-operations.ts";
import { Providers, type Caller, type Outage } from "./providers.ts";
import type { Report } from "./report.ts";
import { shopTasks } from "./shop.ts";
import { pause } from "./virtual-time.ts";

const moves = 12;
/** This is far longer than a backlog of orders, the loss of a worker and the wait for a version together. */
const settleMsMax = 300_000;
const outages: readonly (readonly Outage[])[] = [
  [],
  [],
  [],
  ["charge"],
  ["ship"],
  ["refund"],
  ["ship", "refund"],
  ["write"],
];

export async function play(
  random: Random,
  report: Report,
  without: readonly string[],
): Promise<void> {
  const providers = new Providers(random.fork("providers"), report);
  const customer = drawCustomer("ann", random, without);
  const tasks = (caller: Caller) => shopTasks(caller, providers, customer);
  const cluster = await Cluster.start({ tasks }, report);
  const world = {
    random,
    ambushes: random.fork("ambushes"),
    staff: random.fork("staff"),
    report,
    providers,
    cluster,
    without,
  };
  const desk = new Desk(world, customer);
  // Otherwise a child rarely fails after its charge, so its undo has nothing to refund.
  providers.losesCharges = has(desk.customer, "children") && random.fork("bank").chance(0.5);
  watchCalls(world, desk);
  try {
    if (random.chance(0.2)) await deploy(world);
    report.say(JSON.stringify(desk.customer));
    changeOutages(world, desk);
    await desk.open();
    for (let i = 0; i < moves; i++) {
      await pause(random.between(1, random.pick([50, 600, 1_500, 3_000])));
      await move(world, desk);
    }
    if (has(customer, "limiter", "race", "withdrawals")) await placeLastOrder(world, desk);
    await endOutages(world, desk);
    await settle(world, desk);
    if (has(customer, "submits", "once") && random.chance(0.25)) await repeatSuccess(world, desk);
    for (const [kind, order, text] of audit(desk, providers))
      report.fault(kind, `${order.id}: ${text}`);
  } finally {
    await cluster.stop();
  }
}

function watchCalls({ providers, cluster, random, report }: World, desk: Desk): void {
  const { race } = desk.customer;
  if (race?.rival === "event")
    providers.onRace = ({ job }) => void desk.closeAuction(job, race.rivalMs);
  providers.onCall = ({ order, job }, kind) => {
    const { features } = order.customer;
    if (new Set(cluster.hosts.map(({ version }) => version)).size > 1)
      report.hit("mixedVersions", features);
    if (kind === "hold" && random.chance(0.9))
      desk.payDeposit(order, job, random.between(0, 1_000));
  };
}

async function move(world: World, desk: Desk): Promise<void> {
  const { random } = world;
  if (await ambush(world, desk)) return;
  if ((await decide(world, desk)) || (await cancelUndos(world, desk))) return;
  if (await overlapRetries(world, desk)) return;
  if (has(desk.customer, "submits", "once") && (await replayParent(world, desk))) return;
  if (reportsLosses(world, desk) && desk.losses.length === 0 && random.chance(0.04)) {
    // The backup then has the order, but not its post.
    await desk.placeOrder();
    return restore(world, desk);
  }
  const percent = random.between(1, 100);
  if (percent <= 1) return restart(world, desk);
  if (percent <= 3) return restore(world, desk);
  if (percent <= 6) return deploy(world);
  if (percent <= 13) return drain(world);
  if (percent <= 28) return changeOutages(world, desk);
  if (percent <= 45) return desk.placeOrder();
  const jobs = (await desk.list()).filter((job) => choicesFor(world, desk, job).length > 0);
  if (jobs.length === 0) return desk.placeOrder();
  const job = random.pick(jobs);
  await operate(world, desk, job, random.pick(choicesFor(world, desk, job)));
}

/** Ends the outage that has failed a child and its parent, and retries both. Returns whether it found such jobs. */
async function overlapRetries(world: World, desk: Desk): Promise<boolean> {
  const { random, providers, without } = world;
  if (without.includes("retryBoth") || !has(desk.customer, "submits", "once")) return false;
  if (!random.chance(0.35)) return false;
  const jobs = (await desk.list()).filter((job) => isRetriable(job) && !job.undoOf);
  for (const child of jobs.filter((job) => isNotice(job) || isGift(job))) {
    const parent = jobs.find(({ id }) => id === child.childOf?.job);
    if (!parent) continue;
    providers.outages = [];
    await operate(world, desk, parent, retryBoth(child));
    return true;
  }
  return false;
}

/** The usual moves rarely deploy or retry after a child has run or a post was made. Returns whether this one did. */
async function replayParent(world: World, desk: Desk): Promise<boolean> {
  const { random, cluster, providers } = world;
  const effects = providers.ledger.filter(({ kind }) => kind === "gift" || kind === "post");
  if (effects.length === 0 || !random.chance(0.4)) return false;
  if (
    has(desk.customer, "changedOptions", "addedOnce") &&
    cluster.hosts.some(({ version }) => version === 1)
  ) {
    await rollOut(world);
    return true;
  }
  const job = (await desk.listOrders()).find(
    (one) => isRetriable(one) && effects.some(({ order }) => order.id === desk.orderOf(one).id),
  );
  if (!job) return false;
  const inBulk = has(desk.customer, "once") ? [/^bulkRetry$/, /^recover$/] : [/^bulkRetry$/];
  const wanted = random.pick([...inBulk, /retry|recover/i, /retry|recover/i]);
  const retries = choicesFor(world, desk, job).filter(([name]) => wanted.test(name));
  if (retries.length === 0) return false;
  await operate(world, desk, job, random.pick(retries));
  return true;
}

function changeOutages({ providers, random, report }: World, { customer }: Desk): void {
  providers.outages = random.pick(outages);
  if (has(customer, "submits")) {
    providers.bounceRate = random.pick([0, 0, 0.5, 1]);
    // The order then fails or times out after its children have run.
    if (random.chance(0.4)) providers.outages = [random.pick(["ship", "ship", "write"])];
  }
  if (customer.screening ?? customer.posting) providers.faultRate = random.pick([0, 0.4, 0.8]);
  const own: Outage[] = [];
  if (customer.batch && random.chance(0.5)) own.push("fee");
  if (own.includes("fee") && customer.batch?.mayFailToCompensate && random.chance(0.5))
    own.push("unbond");
  if (customer.payout && random.chance(0.6)) own.push("transfer");
  if (customer.race && random.chance(0.8)) own.push("bid");
  if (customer.posting?.uploads && random.chance(0.4)) own.push("upload");
  if (has(customer, "withdrawals") && random.chance(0.5)) own.push("post");
  providers.outages = [...providers.outages, ...own];
  report.say(`outages: ${providers.outages.join(", ") || "none"}`);
}

/** No operation hits this order, so that its race is decided and its failure is left for the recovery. */
async function placeLastOrder({ providers, report }: World, desk: Desk): Promise<void> {
  providers.outages = ["bid", "fee"];
  if (has(desk.customer, "withdrawals")) providers.outages = [...providers.outages, "post"];
  if (desk.customer.batch?.mayFailToCompensate)
    providers.outages = [...providers.outages, "unbond"];
  report.say(`outages: ${providers.outages.join(", ")}`);
  await desk.placeOrder();
  await pause(8_000);
}

async function endOutages({ cluster, providers, report }: World, desk: Desk): Promise<void> {
  report.say("all providers recover");
  desk.outagesEndedAt = Date.now();
  providers.outages = [];
  providers.lossRate = 0;
  providers.bounceRate = 0;
  providers.faultRate = 0;
  if (has(desk.customer, "schedule")) await cluster.jobs.unschedule(desk.customer.name);
}

async function settle(world: World, desk: Desk): Promise<void> {
  const { cluster, providers, report } = world;
  let mustRecover =
    !world.without.includes("recover") &&
    (world.random.chance(0.5) || has(desk.customer, "limiter", "withdrawals"));
  const deadline = Date.now() + settleMsMax;
  for (let pollMs = 1_000; Date.now() < deadline; pollMs += 1_000) {
    await pause(pollMs);
    await desk.depositsSent();
    if (providers.inFlight.size > 0) continue;
    const { total } = await cluster.client.jobs({ filter: "state:unfinished", limit: 1 });
    if (total > 0) continue;
    if (mustRecover) await recoverAll(world, desk);
    else if (!(await finishUndos(world, desk))) return;
    mustRecover = false;
  }
  const { items } = await cluster.client.jobs({ filter: "state:unfinished" });
  for (const { id } of items) report.say(JSON.stringify(await cluster.client.why(id, 0)));
  report.fault("never ends", items.map(({ id, task }) => `${task} ${id}`).join(", ") || "an undo");
}

/** An order with children seldom succeeds before the last move, so the moves rarely run one again. */
async function repeatSuccess(world: World, desk: Desk): Promise<void> {
  const job = (await desk.listOrders()).find(
    ({ state, retriedBy }) => state === "succeeded" && retriedBy === undefined,
  );
  if (!job) return;
  await operate(world, desk, job, retryAgain);
  await settle(world, desk);
}

/** Retries the undos that have failed, and returns whether any undo is left to wait for. */
async function finishUndos(world: World, desk: Desk): Promise<boolean> {
  let isAnyLeft = false;
  for (const job of await desk.list()) {
    isAnyLeft ||= isUnfinished(job);
    if (!isRetriable(job) || !has(desk.customer, "undo", "childUndo", "once")) continue;
    // A deleted job is listed until its attempts have stopped.
    if (!job.undoOf && desk.was(desk.orderOf(job), "erased")) continue;
    if (job.undoOf) await operate(world, desk, job, retryUndo);
    else isAnyLeft ||= await owesUndo(world, job.id);
  }
  return isAnyLeft;
}

async function owesUndo({ cluster }: World, job: string): Promise<boolean> {
  const { undos } = await cluster.client.job(job);
  return undos?.items.some(({ state }) => state !== "succeeded") ?? false;
}
