// One master, the application's processes and a client, with the operations that affect all jobs.

import { createClient, type WholeClient } from "../../src/client/client.ts";
import { namedJobsOf } from "../../src/client/named/over-client.ts";
import { MemoryJournal, MemoryStore } from "../../src/journal/memory.ts";
import { Dialer } from "../../src/lib/tls/dialer.ts";
import { nodeTransport } from "../../src/link/node-transport.ts";
import { expireByQueue } from "../../src/master/storage/disk/queue-retention.ts";
import { createProducer, type Producer } from "../../src/producer/producer.ts";
import { Host, type App } from "./host.ts";
import { startMaster, token, type RunningMaster } from "./master.ts";
import type { Report } from "./report.ts";
import { closeAllServers } from "./virtual-network.ts";
import { pause } from "./virtual-time.ts";

interface Connected {
  readonly store: MemoryStore;
  readonly master: RunningMaster;
  readonly client: WholeClient;
  readonly jobs: Producer;
}

export class Cluster {
  /** The processes that have not been told to stop, oldest first. */
  hosts: Host[] = [];
  /** The version of the code that a new process gets. */
  version = 1;
  readonly #allHosts: Host[] = [];
  readonly #app: App;
  readonly #report: Report;
  #now: Connected;

  static async start(app: App, report: Report): Promise<Cluster> {
    const cluster = new Cluster(await connect(new MemoryStore(), 0, report), app, report);
    await cluster.addHost();
    return cluster;
  }

  private constructor(connected: Connected, app: App, report: Report) {
    this.#now = connected;
    this.#app = app;
    this.#report = report;
  }

  get client(): WholeClient {
    return this.#now.client;
  }

  get jobs(): Producer {
    return this.#now.jobs;
  }

  async addHost(): Promise<void> {
    const access = { masters: [this.#now.master.url], token };
    const host = new Host(`w${this.#allHosts.length + 1}`, this.version, access, this.#app);
    this.#allHosts.push(host);
    await host.accepted.promise;
    this.hosts.push(host);
    this.#report.say(`${host.id} runs version ${host.version}`);
  }

  drain(host: Host, graceMs: number): void {
    this.#report.say(`${host.id} drains within ${graceMs} ms`);
    this.hosts = this.hosts.filter((other) => other !== host);
    host.close(graceMs);
  }

  async restartMaster(): Promise<void> {
    const { master, store } = this.#now;
    master.kill();
    await pause(100);
    this.#now = await connect(store, master.port, this.#report);
  }

  backUp(): MemoryStore {
    const { journalId, batches, head, bytes } = this.#now.store;
    return Object.assign(new MemoryStore(journalId), { batches: [...batches], head, bytes });
  }

  /** Every process dies. Nothing that the workers still do reaches a master or a provider. */
  destroy(): void {
    this.#now.master.kill();
    for (const host of this.#allHosts) host.isDead = true;
    for (const host of this.hosts.splice(0)) host.close(0);
  }

  async restore(backup: MemoryStore): Promise<void> {
    this.#now = await connect(backup, 0, this.#report);
    await this.addHost();
  }

  /** Runs the retention of queues as if `ms` had passed. */
  async expire(ms: number): Promise<void> {
    await expireByQueue(this.#now.master.parts, Date.now() + ms);
  }

  async stop(): Promise<void> {
    for (const host of this.hosts.splice(0)) host.close(0);
    await Promise.all(this.#allHosts.map(({ exited }) => exited.promise));
    this.#now.master.kill();
    closeAllServers();
    await pause(100);
    for (const host of this.#allHosts) host.dispose();
  }
}

async function connect(store: MemoryStore, port: number, report: Report): Promise<Connected> {
  const journal = new MemoryJournal(store, { latencyMs: 2 });
  const master = await startMaster({ id: "m1", journal, port, report });
  // A journaled trouble would shift the timing of the recorded seeds. The seeds in `liveness` keep the watch.
  master.parts.troubles.stop();
  while (!master.parts.loop.leads) await pause(20);
  const { transport } = nodeTransport(new Dialer(), 8);
  const client = createClient({ masters: [master.url], token, transport });
  // A retry waits until the job's attempts have stopped, which takes over a minute if most workers vanished (L8).
  const jobs = createProducer({ skein: namedJobsOf(client), callTimeout: "5m" });
  return { store, master, client, jobs };
}
