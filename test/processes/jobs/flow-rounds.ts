/** Runs the soak of flows: a cluster, a steady load, one fault after the other, and the audit. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { JobView } from "skein";
import type { Client } from "skein/client";
import { createProducer } from "skein/producer";
import { total } from "../../../bench/lib/statistics.ts";
import { builtApp } from "../../../bench/lib/built-app.ts";
import { readNotes } from "../../../bench/lib/task-notes.ts";
import { Random } from "../../simulator/random.ts";
import { bucketProxy } from "../../tools/bucket-proxy.ts";
import { EtcdCluster } from "../../tools/etcd.ts";
import { openFront } from "../../tools/link-front.ts";
import { Postgres } from "../../tools/postgres.ts";
import { bucketKeys, Seaweed } from "../../tools/seaweed.ts";
import { ProcessCluster, until } from "../process-cluster.ts";
import { checkAllLive, faults as workerKills, faultsInTurns, workers } from "./faults.ts";
import { auditFlows, countEffects, type Accounts } from "./flow-audit.ts";
import { killHost, orderlyFaults, type FlowTarget } from "./flow-faults.ts";
import { FlowHosts, hostCount } from "./flow-hosts.ts";
import { FlowLoad } from "./flow-load.ts";

export interface SoakOptions {
  readonly faults: number;
  /** The faults that take turns. The default is all of them. */
  readonly kinds?: string[];
  /** The longest outage. With 0, there is none, and the journal is in SQLite or etcd. */
  readonly outageMs: number;
  readonly etcd?: boolean;
  /** One of the two producers also passes nginx. */
  readonly nginx?: boolean;
  /** Also kills workers, shared slots and hosts. */
  readonly crashes: boolean;
  /** Jobs per second. */
  readonly rate: number;
  readonly seed: string;
  readonly print: (line: string) => void;
}

/** With fewer faults, the kills may well hit no attempt. */
const judgedFaults = 30;

const kills: Readonly<Record<string, (target: FlowTarget) => Promise<string | void>>> = {
  ...workerKills,
  "host killed": killHost,
};

/** Returns what is wrong. */
export async function soakFlows(options: SoakOptions): Promise<string[]> {
  const { outageMs: longestMs, rate, seed } = options;
  await using postgres = longestMs > 0 ? await Postgres.start() : undefined;
  await using etcd = options.etcd ? await EtcdCluster.start() : undefined;
  await using seaweed = postgres && (await Seaweed.start());
  using bucket = seaweed && (await bucketProxy(seaweed.port));
  const store = seaweed && bucket && { SKEIN_STORE: seaweed.storeUrl(bucket), ...bucketKeys };
  const app = builtApp(new URL("./flow-tasks.ts", import.meta.url));
  // A rebooting master stays away for two snapshots.
  const batches = postgres ? "2000" : "60";
  const { nginx = false } = options;
  await using front = await openFront({ masters: 3, random: new Random(`front ${seed}`), nginx });
  await using cluster = await ProcessCluster.start({
    masters: 3,
    masterArgs: front.masterArgs,
    workers: workers.length,
    machines: true,
    cpus: 2,
    ...(postgres && { journal: postgres.journalUrl() }),
    ...(etcd && { journal: etcd.url("/soak") }),
    workerArgs: ["--app", app, "--watch"],
    env: (dir) => ({ TEST_NOTES: join(dir, "notes"), SKEIN_SNAPSHOT_BATCHES: batches, ...store }),
  });
  await using skein = await cluster.connect();
  const { client } = skein;
  await client.setHook("refund", { on: ["job.failed"], task: "refund" });
  const notes = join(cluster.dir, "notes");
  await using hosts = await startHosts(cluster, notes);
  const [random, boundMs] = [new Random(seed), 180_000 + 2 * longestMs];
  let outages = 0;
  // One outage in four is the longest. Three kinds of faults take turns, so each gets some of those.
  const outageMs = () => (outages++ % 4 === 0 ? longestMs : random.between(1_000, longestMs / 2));
  const cloud = postgres && bucket && { postgres, bucket, outageMs };
  const killed = new Set<number>();
  const target = { cluster, client, random, app, hosts, front, cloud, boundMs, killed };
  const load = new FlowLoad(await producersOf(target), {
    rate,
    random: new Random(`load ${seed}`),
    notes,
    stalledMs: boundMs,
    after: 0,
    hasLabels: true,
  });
  await strike(target, load, options).catch((error: unknown) =>
    load.wrong.push(String(error), cluster.stderr.slice(-2_000)),
  );
  await load.stop();
  if (!postgres && load.wrong.length === 0) await askEveryMaster(target, load);
  if (load.wrong.length > 0) return [...load.wrong, ...cluster.errors, ...hosts.errors];
  await until(async () => {
    const { waiting } = await client.hook("refund");
    return waiting === 0 && (await client.jobs({ filter: "state:unfinished" })).total === 0;
  });
  checkAllLive(cluster);
  const jobs = await allJobs(client);
  const accounts = { told: load.told, notes: readNotes(notes), jobs, killed };
  options.print(`The proxy saw ${front.summary()}.`);
  const missed = await summarize(client, accounts, options);
  return [
    ...auditFlows(accounts),
    ...cluster.errors,
    ...auditHosts(hosts, accounts, options),
    ...missed,
    ...front.complaints(),
  ];
}

/** The second producer passes the proxy. */
async function producersOf({ cluster, client, front, boundMs: callTimeout }: FlowTarget) {
  return [
    createProducer({ url: cluster.urls.join(), token: cluster.token, callTimeout }),
    createProducer({ ...(await front.admit(client, "web")), callTimeout }),
  ] as const;
}

function auditHosts({ pids, errors }: FlowHosts, { notes }: Accounts, { print }: SoakOptions) {
  const effects = notes.filter(([what]) => what === "effect");
  const hosted = effects.filter((note) => pids.has(Number(note[6]))).length;
  print(`${hosted} of ${effects.length} steps with an effect ran in hosts.`);
  const isMixed = hosted > 0 && hosted < effects.length;
  return isMixed ? errors : [...errors, "one kind of worker ran no step"];
}

async function startHosts(cluster: ProcessCluster, notes: string): Promise<FlowHosts> {
  const token = await cluster.appToken("bench");
  return new FlowHosts({ SKEIN_URL: cluster.urls.join(), SKEIN_TOKEN: token, TEST_NOTES: notes });
}

async function strike(target: FlowTarget, load: FlowLoad, options: SoakOptions): Promise<void> {
  const { cluster, random, cloud } = target;
  const orderly = orderlyFaults(cloud);
  const killing = options.crashes ? Object.keys(kills) : ["leader killed"];
  const next = faultsInTurns(random, options.kinds ?? [...Object.keys(orderly), ...killing]);
  await cluster.workersActive(workers.length + hostCount);
  await until(() => load.told.size > 0 || load.wrong.length > 0);
  for (let n = 1; n <= options.faults && load.wrong.length === 0; n++) {
    await sleep(random.between(200, 2_000));
    checkAllLive(cluster);
    const name = next();
    const fault = orderly[name] ?? kills[name];
    if (!fault) throw new Error(`This journal has no fault named "${name}".`);
    const details = await fault(target);
    // A task that loses three workers fails as poison (W9). Wait, so that no task meets many faults.
    await load.passed();
    await cluster.workersActive(workers.length + hostCount);
    const what = details ? `${name} (${details})` : name;
    options.print(`${n} of ${options.faults}: ${what}, ${load.told.size} jobs have ended`);
  }
}

/** Each master leads in turn, and must know every id. */
async function askEveryMaster({ cluster, client }: FlowTarget, load: FlowLoad): Promise<void> {
  for (const master of cluster.masters) {
    await until(async () => {
      if ((await cluster.leader()) === master) return true;
      // A standby needs a moment to connect to a new leader.
      await client.stepDown({ to: master.id }).catch(() => {});
      return false;
    });
    await load.repeatIds();
  }
}

/** Prints the totals. Returns a complaint if the faults have proved nothing. */
async function summarize(client: Client, { told, notes, jobs }: Accounts, options: SoakOptions) {
  const { print, crashes, faults } = options;
  const names = [...new Set(jobs.map(({ task }) => task))].toSorted();
  const counts = names.map(
    (name) => `${jobs.filter(({ task }) => task === name).length} × ${name}`,
  );
  const retries = [...told.values()].filter(({ retryId }) => retryId).length;
  const { distinct, repeats } = countEffects(notes);
  print(`audited: ${counts.join(", ")}. ${told.size} ids were sent three times.`);
  print(`${retries} jobs were retried. ${distinct} effects happened, and ${repeats} repeats.`);
  if (!crashes) return [];
  const [lost, died] = [total(jobs.map((job) => job.attemptsLost)), await slotDeaths(client, jobs)];
  print(`${lost} attempts died with a worker, and ${died} with a shared slot.`);
  const hasMissed = faults >= judgedFaults && Math.min(lost, died, repeats) === 0;
  return hasMissed ? ["the kills of workers or of shared slots hit no attempt, or no step"] : [];
}

async function allJobs(client: Client): Promise<JobView[]> {
  const jobs: JobView[] = [];
  let cursor: string | null | undefined;
  do {
    const page = await client.jobs({ sort: "created", limit: 1_000, ...(cursor && { cursor }) });
    jobs.push(...page.items);
    cursor = page.nextCursor;
  } while (cursor);
  return jobs;
}

async function slotDeaths(client: Client, jobs: readonly JobView[]): Promise<number> {
  let died = 0;
  for (const { id } of jobs.filter(({ attempts }) => attempts > 1)) {
    const { items } = await client.jobAttempts(id);
    died += items.filter(({ reason }) => reason === "slot_died").length;
  }
  return died;
}
