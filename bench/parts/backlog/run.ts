/** One run: fills a backlog, reads it, kills the master, drains the backlog, and audits the ledger. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Skein } from "skein";
import { createProducer } from "skein/producer";
import { until } from "../../../test/processes/tools.ts";
import { makeTemporaryDirectory } from "../../lib/cleanup.ts";
import { startProgram, type Program } from "../../lib/program.ts";
import { median, total } from "../../lib/statistics.ts";
import { openSizeReader, startDatabase } from "../../systems/stores.ts";
import { boundMs, CappedMaster } from "./capped-master.ts";
import type { Access, HostProgram } from "./host-program.ts";
import { idOf, type Load } from "./jobs.ts";
import { audit } from "./ledger.ts";
import { watch } from "./watch.ts";

export const engines = ["sqlite", "postgres"] as const;

export interface Plan extends Load {
  readonly engine: (typeof engines)[number];
  readonly memoryMib: number;
  /** A lasting refusal ends the filling, instead of failing the run. */
  readonly untilFull: boolean;
  readonly verbose: boolean;
}

export type Run = Awaited<ReturnType<typeof runBacklog>>;

interface Parties {
  readonly master: CappedMaster;
  readonly access: Access;
  readonly host: Program<HostProgram>;
  readonly client: Skein["client"];
  readonly jobs: ReturnType<typeof createProducer>;
}

const chunkJobs = 1_000;
const readRounds = 5;

export async function runBacklog(plan: Plan) {
  await using open = new AsyncDisposableStack();
  const database = plan.engine === "postgres" ? await startDatabase(open) : undefined;
  const databaseBytes = database ? await openSizeReader(open, database) : async () => 0;
  const master = await CappedMaster.start(open, { ...plan, database });
  const parties = await connect(open, master);
  await parties.host.call("declare", parties.access);
  let probes = 0;
  const probe = () => parties.client.setQueue("probe", { paused: ++probes % 2 === 0 });
  const [down, up] = [
    { master, databaseBytes },
    { master, databaseBytes, probe },
  ];

  const fill = await watch("filling", up, (describe) => fillBacklog(parties, plan, describe));
  const { accepted, acceptingSeconds } = fill.result;
  const reads = await watch("reading", up, () => timeReads(parties, accepted));
  const restart = async (title: string, emptied: boolean) => {
    await master.kill({ emptied });
    return watch(title, down, () => timeStart(parties, accepted.length));
  };
  const warm = await restart("restarting", false);
  const cold = database && (await restart("restarting with an empty folder", true));
  const ledger = join(makeTemporaryDirectory("ledger"), "ledger");
  const drain = await watch("draining", up, (describe) =>
    drainBacklog(parties, { ledger, jobs: accepted.length }, describe),
  );
  audit(readFileSync(ledger, "utf8"), plan, accepted);
  console.error(`The ledger shows that each of ${accepted.length} jobs ran once.`);
  const oomKills = master.cap.oomKills();
  return { jobs: accepted.length, acceptingSeconds, fill, reads, warm, cold, drain, oomKills };
}

async function connect(open: AsyncDisposableStack, master: CappedMaster): Promise<Parties> {
  const { cluster } = master;
  const access = { url: cluster.url, token: cluster.token };
  const program = fileURLToPath(new URL("./host-program.ts", import.meta.url));
  return {
    master,
    access,
    host: open.use(startProgram<HostProgram>(program)),
    client: open.use(await cluster.connect()).client,
    jobs: createProducer({ ...access, callTimeout: boundMs }),
  };
}

/** Returns the numbers of the accepted jobs, and the time for them without the wait for a final refusal. */
async function fillBacklog(
  { host, access }: Parties,
  plan: Plan,
  describe: (text: string) => void,
) {
  const accepted: number[] = [];
  const began = performance.now();
  let acceptingSeconds = 0;
  for (let from = 0; from < plan.jobs; from += chunkJobs) {
    const to = Math.min(plan.jobs, from + chunkJobs);
    const refusal = await host.call("enqueue", access, plan, from, to);
    const refused = new Set(refusal?.numbers);
    for (let n = from; n < to; n++) if (!refused.has(n)) accepted.push(n);
    describe(`${accepted.length} jobs`);
    if (!refusal) {
      acceptingSeconds = (performance.now() - began) / 1_000;
      continue;
    }
    const message = `The master is full at ${accepted.length} jobs. ${refusal.reason}`;
    if (!plan.untilFull || from === 0) throw new Error(message);
    console.error(message);
    break;
  }
  return { accepted, acceptingSeconds };
}

/** Returns the median milliseconds of each read. */
async function timeReads(parties: Parties, accepted: readonly number[]) {
  const { host, access, client, jobs } = parties;
  const timed = async (read: () => Promise<unknown>) => {
    const times: number[] = [];
    while (times.length < readRounds) {
      const began = performance.now();
      await read();
      times.push(performance.now() - began);
    }
    return median(times);
  };
  const last = await jobs.job("letter", idOf(accepted.at(-1) ?? 0)).view();
  return {
    countsMs: await timed(() => checkCount(parties, accepted.length)),
    listMs: await timed(async () => {
      const page = await jobs.queue("default").list();
      if (page.jobs[0]?.jobId !== last.id)
        throw new Error("The list does not begin with the last job.");
    }),
    whyMs: await timed(() => client.why(last.id, 0)),
    loneJobMs: median(await host.call("loneJobs", access, readRounds)),
  };
}

/** Returns the seconds from the start of the process. */
async function timeStart(parties: Parties, jobs: number) {
  const { master } = parties;
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1_000;
  master.cluster.beginMaster();
  await master.passes("livez");
  const responseSeconds = seconds();
  // A client that began earlier would add its backoff.
  await master.passes("leaderz");
  await checkCount(parties, jobs);
  return { responseSeconds, servingSeconds: seconds() };
}

async function checkCount(parties: Parties, jobs: number): Promise<void> {
  const unfinished = await countUnfinished(parties);
  if (unfinished !== jobs) throw new Error(`The master counts ${unfinished} of ${jobs} jobs.`);
}

async function countUnfinished({ jobs }: Parties): Promise<number> {
  const { succeeded: _, failed, cancelled, ...unfinished } = await jobs.queue("default").counts();
  if (failed + cancelled > 0)
    throw new Error(`${failed} jobs failed, and ${cancelled} were cancelled.`);
  return total(Object.values(unfinished));
}

/** Resolves once the master has stored the last outcome. Until near the end it asks only the worker, which costs the master nothing. */
async function drainBacklog(
  parties: Parties,
  { ledger, jobs }: { ledger: string; jobs: number },
  describe: (text: string) => void,
): Promise<void> {
  const { host, access } = parties;
  await host.call("work", access, ledger);
  let last = { attempts: 0, succeeded: 0, at: performance.now() };
  while (last.succeeded < jobs) {
    await sleep(100);
    const progress = await host.call("progress");
    describe(`${progress.succeeded} jobs in ${progress.attempts} attempts`);
    if (progress.attempts > last.attempts) last = { ...progress, at: performance.now() };
    else if (performance.now() - last.at > boundMs)
      throw new Error(`The backlog is stuck after ${last.succeeded} of ${jobs} jobs.`);
  }
  await until(async () => (await countUnfinished(parties)) === 0, boundMs);
}
