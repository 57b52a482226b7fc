/** A cluster on SQLite that is full of waiting jobs, and what its master needs for them. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import { createProducer } from "skein/producer";
import type { Closer } from "../../src/lib/closer.ts";
import { until } from "../../test/processes/tools.ts";
import * as app from "../application.ts";
import { boundMs, suspendedOf } from "../apps/steps.ts";
import { parked } from "../jobs/app.ts";
import type { Shape } from "../jobs/shapes.ts";
import { startSkein, type SkeinServers } from "../jobs/skein.ts";
import type { Setup } from "../jobs/system.ts";
import { figure } from "../rows.ts";
import { forgetPeak, mibOf, peakMibOf, quiet } from "../usage.ts";

export interface Contents {
  /** A suspended job has run one step, and waits for an event. */
  readonly kind: "delayed" | "suspended";
  readonly jobs: number;
}

/** The new work that the cluster gets besides its waiting jobs. */
export const flows: Shape = { what: "new flows", work: "steps", callers: 64, named: "plain" };

/** The jobs are enqueued in chunks, of which the worker is at most two behind. */
const chunkJobs = 5_000;
/** No command takes a snapshot. With this period a few requests cause one, but a start alone does not. */
const shortPeriod = 32;

export class Pile {
  readonly servers: SkeinServers;
  readonly #contents: Contents;
  readonly #client: Skein["client"];
  /** The master reads this at each start. */
  readonly #env: Record<string, string>;

  private constructor(
    servers: SkeinServers,
    of: { contents: Contents; client: Skein["client"]; env: Record<string, string> },
  ) {
    this.servers = servers;
    this.#contents = of.contents;
    this.#client = of.client;
    this.#env = of.env;
  }

  static async fill(open: Closer, contents: Contents, release?: Setup["release"]): Promise<Pile> {
    const env = {};
    const servers = await startSkein(open, { ...flows, env, ...(release && { release }) });
    const { client } = open.use(await servers.cluster.connect());
    await enqueueAll(servers, contents);
    const pile = new Pile(servers, { contents, client, env });
    await pile.#checkArchive();
    return pile;
  }

  get #pid(): number {
    return this.servers.cluster.master.pid ?? 0;
  }

  /** The memory of the master that took the jobs in: its peak, and what it keeps at rest. */
  async memory(restMs: number): Promise<{ fillMib: number; restMib: number }> {
    await quiet([this.#pid], boundMs);
    await sleep(restMs);
    await quiet([this.#pid], boundMs);
    return { fillMib: peakMibOf(this.#pid), restMib: mibOf(this.#pid, "Rss") };
  }

  /** Takes a snapshot, so that the next start does not depend on where the period stood. Returns its peak. */
  async shortenJournal(): Promise<number> {
    await this.restartWith(shortPeriod);
    return this.snapshotMib();
  }

  /** Restarts the master with this snapshot period, or with the default. */
  async restartWith(batches: number | undefined): Promise<void> {
    this.#env["SKEIN_SNAPSHOT_BATCHES"] = String(batches ?? "");
    await this.restart();
  }

  /** Kills the master. Returns the seconds from its next start until it leads. */
  async restart(): Promise<number> {
    const { cluster } = this.servers;
    const [master] = cluster.masters;
    await cluster.killMaster();
    const began = performance.now();
    cluster.beginMaster();
    await until(async () => {
      if (!master?.lives) throw new Error(`the master exited during startup: ${cluster.stderr}`);
      return (await master.status())?.master.leads === true;
    }, boundMs);
    const seconds = (performance.now() - began) / 1_000;
    await this.#checkArchive();
    return seconds;
  }

  /** Causes a snapshot, and returns the master's peak memory during it. Call `shortenJournal` first. */
  async snapshotMib(): Promise<number> {
    await quiet([this.#pid], boundMs);
    forgetPeak(this.#pid);
    const last = this.servers.lastSnapshot();
    let paused = false;
    await until(async () => {
      await this.#client.setQueue("unused", { paused: (paused = !paused) });
      return this.servers.lastSnapshot() !== last;
    }, boundMs);
    return peakMibOf(this.#pid);
  }

  async #checkArchive(): Promise<void> {
    const { total } = await this.#client.jobs({ filter: "state:unfinished", limit: 1 });
    const { jobs } = this.#contents;
    if (total !== jobs) throw new Error(`the archive has ${total} of ${jobs} waiting jobs`);
  }
}

async function enqueueAll(servers: SkeinServers, { kind, jobs }: Contents): Promise<void> {
  const { url, token } = servers.address;
  const producer = createProducer({ url, token, callTimeout: "5m" });
  const jobOf = (n: number) => ({
    task: parked.name,
    input: app.inputOf(n),
    id: app.keyOf(n),
    labels: app.labelsOf(n),
    ...(kind === "delayed" && { delay: app.delayMs }),
  });
  const began = performance.now();
  for (let sent = 0; sent < jobs;) {
    const from = sent;
    sent = Math.min(jobs, sent + chunkJobs);
    await producer.enqueueMany(Array.from({ length: sent - from }, (_, i) => jobOf(from + i)));
    if (kind === "suspended") await suspended(servers, sent === jobs ? jobs : from);
    if (sent % 100_000 !== 0 && sent < jobs) continue;
    const rate = figure((1_000 * sent) / (performance.now() - began));
    console.error(`${figure(sent)} of ${figure(jobs)} ${kind} jobs, ${rate} per second`);
  }
}

/** The metrics of a large cluster are costly, so this asks only twice per second. */
function suspended(servers: SkeinServers, jobs: number): Promise<void> {
  return until(() => sleep(400).then(async () => (await suspendedOf(servers)) >= jobs), boundMs);
}
