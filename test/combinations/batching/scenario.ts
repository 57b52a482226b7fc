// Plays one seed of batches: chunks, documents and messages arrive while random operations and failures hit them.
// Then the provider recovers, and the ledgers are audited.

import type { Random } from "../../simulator/random.ts";
import { Cluster } from "../cluster.ts";
import type { Report } from "../report.ts";
import { pause } from "../virtual-time.ts";
import { drawPlan, tasksOf, type Outside, type Plan } from "./app.ts";
import { audit, type Work } from "./audit.ts";
import { isDeleted } from "./deletion.ts";
import { Messages } from "./messages.ts";
import { Provider, type Chunk } from "./provider.ts";

const moves = 25;
const settleMsMax = 600_000;

interface World extends Outside {
  readonly random: Random;
  readonly plan: Plan;
  readonly cluster: Cluster;
  readonly all: Work[];
  readonly messages: Messages;
}

export async function playBatching(random: Random, report: Report): Promise<void> {
  const plan = drawPlan(random);
  report.say(JSON.stringify(plan));
  const provider = new Provider(random.fork("provider"), report);
  const outside = {
    provider,
    report,
    undone: new Map<string, number>(),
    keys: new Map<string, string>(),
  };
  const limits = [[{ task: "embed" }, plan.places]] as const;
  const messages = new Messages(random.fork("messages"), report, () => cluster);
  const cluster: Cluster = await Cluster.start(
    { tasks: (caller) => [...tasksOf(caller, plan, outside), ...messages.tasksOf(caller)], limits },
    report,
  );
  const world: World = { ...outside, random, plan, cluster, all: [], messages };
  try {
    if (random.chance(0.5)) await cluster.addHost();
    provider.concurrencyMax = plan.limit || Infinity;
    provider.tokensPerSecondMax = plan.rate || Infinity;
    provider.failing = random.pick([0, 0.05, 0.2]);
    for (let i = 0; i < moves; i++) {
      await pause(random.between(1, random.pick([20, 300, 1_200])));
      await move(world);
      if (i % 2 === 0) await messages.move();
    }
    provider.failing = 0;
    // While two versions are live, an invalid input is retried (U4).
    for (const host of cluster.hosts)
      if (host.version < cluster.version) cluster.drain(host, 2_000);
    const unfinished = async () =>
      (await cluster.client.jobs({ filter: "state:unfinished", limit: 1 })).total;
    const until = Date.now() + settleMsMax;
    do await pause(2_000);
    while ((await unfinished()) > 0 && Date.now() < until);
    if (await unfinished()) report.fault("never ends", await whyUnfinished(cluster));
    else await audit(world).then(() => messages.audit());
  } finally {
    await cluster.stop();
  }
}

async function whyUnfinished({ client }: Cluster): Promise<string> {
  const { items } = await client.jobs({ filter: "state:unfinished" });
  const told = items.map(async ({ id, task }) => {
    const { reasons } = await client.why(id, 0);
    return `${task} ${id}: ${reasons.map(({ text }) => text).join(" ")}`;
  });
  return (await Promise.all(told)).join("\n");
}

async function move(world: World): Promise<void> {
  const { random, cluster, report } = world;
  const percent = random.between(1, 100);
  if (percent <= 35)
    return void (await Promise.all(
      Array.from({ length: random.between(1, 7) }, () => addChunk(world)),
    ));
  if (percent <= 50) return addDocument(world);
  if (percent <= 76) return withdraw(world, percent <= 68 ? "cancel" : "delete");
  if (percent <= 78) return erase(world);
  if (percent <= 82) {
    report.situations.push("restart");
    return cluster.restartMaster();
  }
  if (percent <= 85) {
    report.situations.push("failover");
    await cluster.addStandby();
    return cluster.failOver();
  }
  if (percent <= 89) cluster.version = 2;
  const host = random.pick(cluster.hosts);
  const how = percent <= 96 ? "drain" : "crash";
  if (world.provider.inFlight.some(({ caller }) => caller === host))
    report.situations.push(`${how} in a batch`);
  if (how === "drain") cluster.drain(host, random.pick([1, 150, 2_000]));
  else await cluster.crash(host);
  await cluster.addHost();
}

function drawChunk({ random }: World, name: string): Chunk {
  const [model, tenant] = [random.pick(["s", "s", "l"]), random.pick(["ann", "ann", "bob"])];
  return { name, model, tenant, tokens: random.between(1, 5) };
}

async function addChunk(world: World): Promise<void> {
  const { random, cluster, all, plan } = world;
  const id = `c${all.length}`;
  const chunk = drawChunk(world, random.chance(0.05) ? "" : id);
  const isOrdered = plan.limit === 0 && random.chance(0.15);
  const work: Work = { task: "embed", id, chunks: [chunk], isOrdered, at: Date.now() };
  all.push(work);
  const concurrency = isOrdered ? { key: "ordered", hold: true } : undefined;
  const retry = random.chance(0.2) ? { attempts: 1 } : undefined;
  await cluster.jobs.enqueue("embed", chunk, { id, concurrency, retry });
}

async function addDocument(world: World): Promise<void> {
  const { random, cluster, all } = world;
  const id = `d${all.length}`;
  const [first, isMixed] = [drawChunk(world, id), random.chance(0.3)];
  const chunks = Array.from({ length: random.between(1, 9) }, (_, at) => ({
    ...(isMixed ? drawChunk(world, id) : first),
    name: `${id}.${at}`,
    tenant: first.tenant,
  }));
  all.push({ task: "ingest", id, chunks, isOrdered: false, at: Date.now() });
  await cluster.jobs.enqueue("ingest", { name: id, tenant: first.tenant, chunks }, { id });
}

/** It prefers a job whose chunk was sent last, because that batch is running or waits to restart. */
async function withdraw(
  { random, cluster, provider, report, all }: World,
  how: "cancel" | "delete",
) {
  const kept = all.filter(({ deletedAt }) => deletedAt === undefined);
  const sent = provider.calls.at(-1)?.chunks ?? [];
  const hit = kept.filter(({ chunks }) =>
    chunks.some(({ name }) => sent.some((one) => one.name === name)),
  );
  if (kept.length === 0) return;
  const work = random.pick(hit.length > 0 && random.chance(0.7) ? hit : kept);
  report.say(`${how} ${work.id}`);
  work.isWithdrawn = true;
  const job = cluster.jobs.job(work.task, work.id);
  if (how === "cancel") return void (await job.cancel());
  if (await isDeleted(job, report)) work.deletedAt = Date.now();
}

async function erase({ random, cluster, report, all, messages }: World): Promise<void> {
  const [tenant, undos] = [random.pick(["ann", "bob"]), random.pick(["run", "waive"] as const)];
  report.say(`erase ${tenant}, and ${undos} its undos`);
  report.situations.push("erasure");
  await cluster.jobs.erase({ tenant, undos });
  messages.erased(tenant);
  for (const work of all) if (work.chunks[0]?.tenant === tenant) work.deletedAt ??= Date.now();
}
