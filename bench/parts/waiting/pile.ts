/** A cluster on SQLite that is full of waiting jobs, and what its master needs for them. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import { createProducer } from "skein/producer";
import { until } from "../../../test/processes/tools.ts";
import * as app from "../../lib/application.ts";
import { parked } from "../../systems/app.ts";
import { startAppWorker, type SkeinServers } from "../../systems/skein.ts";
import { collectGarbage, probeEnv } from "../../lib/heaps.ts";
import { figure } from "../../lib/rows.ts";
import { forgetPeak, mibOf, peakMibOf, quiet } from "../../lib/usage.ts";

export interface Contents {
  /** A suspended job has run one step, and waits for an event. */
  readonly kind: "delayed" | "suspended";
  readonly jobs: number;
}

/** The jobs are enqueued in chunks, of which the worker is at most two behind. */
const chunkJobs = 5_000;
/** No command takes a snapshot. With this period a few requests cause one, but a start alone does not. */
const shortPeriod = 16;
/** The slowest wait is for a snapshot of a million jobs. */
const boundMs = 300_000;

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

  static async fill(open: AsyncDisposableStack, contents: Contents): Promise<Pile> {
    const env = probeEnv();
    const servers = await startAppWorker(open, { work: "steps", env });
    const { client } = open.use(await servers.cluster.connect());
    await enqueueAll(servers, contents);
    const pile = new Pile(servers, { contents, client, env });
    await pile.#checkArchive();
    return pile;
  }

  get #pid(): number {
    return this.servers.cluster.master.pid ?? 0;
  }

  /** The memory of the master that took the jobs in: its peak, and what it keeps after a forced collection. */
  async memory(): Promise<{ fillMib: number; keptMib: number }> {
    await quiet([this.#pid], boundMs);
    return { fillMib: peakMibOf(this.#pid), keptMib: await this.#collectedMib() };
  }

  async #collectedMib(): Promise<number> {
    await collectGarbage([this.#pid]);
    return mibOf(this.#pid, "Rss");
  }

  /**
   * Restarts the master, and has it take snapshots. The first one also folds the batches since the last regular
   * snapshot, which that start has to replay.
   */
  async snapshots(count: number) {
    const replaySeconds = await this.restart(shortPeriod);
    const peaks: number[] = [];
    while (peaks.length < count) peaks.push(await this.#snapshot());
    return { replaySeconds, peaks, restartedMib: await this.#collectedMib() };
  }

  /** Kills the master. Returns the seconds from its next start until it leads. `batches` is its snapshot period. */
  async restart(batches?: number): Promise<number> {
    this.#env["SKEIN_SNAPSHOT_BATCHES"] = String(batches ?? "");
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

  /** Returns the peak. It sends no requests while the master is busy, because they would start a second snapshot. */
  async #snapshot(): Promise<number> {
    const last = this.servers.lastSnapshot();
    forgetPeak(this.#pid);
    await until(async () => {
      for (let n = 0; n < shortPeriod / 2; n++)
        await this.#client.setQueue("unused", { paused: n % 2 === 0 });
      await quiet([this.#pid], boundMs);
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
function suspended({ address: { url, token } }: SkeinServers, jobs: number): Promise<void> {
  const headers = { authorization: `Bearer ${token}` };
  return until(async () => {
    const metrics = await (await fetch(`${url}/metrics`, { headers })).text();
    if (Number(/^skein_tasks_suspended\S* (\S+)/m.exec(metrics)?.[1]) >= jobs) return true;
    return sleep(400, false);
  }, boundMs);
}
