// A leading master, the application's processes and a client, with the operations that affect all jobs.

import { createClient, type Client } from "../../src/client/client.ts";
import { namedJobsOf } from "../../src/client/named/over-client.ts";
import { MemoryJournal, MemoryStore } from "../../src/journal/memory.ts";
import { Dialer } from "../../src/lib/tls/dialer.ts";
import { nodeTransport } from "../../src/link/node-transport.ts";
import { expireByQueue } from "../../src/master/storage/disk/queue-retention.ts";
import { createProducer, type Producer } from "../../src/producer/producer.ts";
import { Host, type App } from "./host.ts";
import { startMaster, token, type RunningMaster } from "./master.ts";
import type { Report } from "./report.ts";
import { closeAllServers, type Partition } from "./virtual-network.ts";
import { pause } from "./virtual-time.ts";

interface Connected {
  readonly store: MemoryStore;
  readonly master: RunningMaster;
  readonly client: Client;
  readonly jobs: Producer;
}

export class Cluster {
  /** The periods in which a job may have had no leader or no live worker. */
  readonly disruptions: { readonly from: number; readonly until: number }[] = [];
  /** The processes that have not been told to stop, oldest first. */
  hosts: Host[] = [];
  /** The version of the code that a new process gets. */
  version = 1;
  deployedAt = Infinity;
  readonly #allHosts: Host[] = [];
  readonly #app: App;
  readonly #report: Report;
  #now: Connected;
  #standby: RunningMaster | undefined;

  static async start(app: App, report: Report): Promise<Cluster> {
    const cluster = new Cluster(await lead(new MemoryStore(), report), app, report);
    await cluster.addHost();
    return cluster;
  }

  private constructor(connected: Connected, app: App, report: Report) {
    this.#now = connected;
    this.#app = app;
    this.#report = report;
  }

  get client(): Client {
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
    if (host.version > 1) this.deployedAt = Math.min(this.deployedAt, Date.now());
    this.#report.say(`${host.id} runs version ${host.version}`);
  }

  drain(host: Host, graceMs: number): void {
    this.#report.say(`${host.id} drains within ${graceMs} ms`);
    this.hosts = this.hosts.filter((other) => other !== host);
    void this.#disrupt();
    host.close(graceMs);
  }

  /** The other processes lose their connections for a moment, so that the leader hears no more of this one. */
  async crash(host: Host): Promise<void> {
    const { server, port } = this.#now.master;
    this.#report.say(`${host.id} crashes`);
    this.hosts = this.hosts.filter((other) => other !== host);
    void this.#disrupt();
    server.close();
    await host.crash();
    server.listen(port);
  }

  /** Cuts all connections to the leader, which accepts new ones immediately. */
  cutConnections(): void {
    const { server, port } = this.#now.master;
    server.close();
    server.listen(port);
  }

  /** Withholds all bytes in one direction. */
  async partition(direction: Partition["direction"], ms: number): Promise<void> {
    const { server } = this.#now.master;
    // Otherwise later bytes would overtake those that an earlier partition withholds.
    server.heal();
    server.partition = { direction };
    await pause(ms);
    server.heal();
  }

  /** The caller's ids of the jobs in the leader's state, oldest first. */
  get callerIds(): string[] {
    const { loop } = this.#now.master.parts;
    const all = loop.peek(({ jobs }) =>
      [...jobs.values()].map(({ number, callerId }) => ({ number, callerId })),
    );
    return all.toSorted((a, b) => a.number - b.number).map(({ callerId }) => callerId);
  }

  /** Resolves when the workers have had the time to learn its address. */
  async addStandby(): Promise<void> {
    const { store, master } = this.#now;
    const id = master.parts.identity.id === "m1" ? "m2" : "m1";
    this.#standby = await startOn(store, this.#report, id, 0);
    await pause(2_000);
  }

  async failOver(): Promise<void> {
    const { store, master } = this.#now;
    if (!this.#standby) throw new Error("there is no standby");
    void this.#disrupt();
    master.kill();
    this.#now = await connect(store, this.#standby);
    this.#standby = undefined;
  }

  async restartMaster(): Promise<void> {
    const { master, store } = this.#now;
    void this.#disrupt();
    master.kill();
    await pause(100);
    this.#now = await lead(store, this.#report, master.parts.identity.id, master.port);
  }

  backUp(): MemoryStore {
    const { journalId, batches, head, bytes, identity } = this.#now.store;
    const contents = { batches: [...batches], head, bytes, identity };
    return Object.assign(new MemoryStore(journalId), contents);
  }

  /** Every process dies. Nothing that the workers still do reaches a master or a provider. */
  destroy(): void {
    void this.#disrupt();
    this.#now.master.kill();
    for (const host of this.#allHosts) host.isDead = true;
    for (const host of this.hosts.splice(0)) host.close(0);
  }

  /** No process survives as a witness. Without `isNoticed`, the backup is like a snapshot of the disk, which keeps the identity. */
  async restore(backup: MemoryStore, isNoticed: boolean): Promise<void> {
    if (isNoticed) backup.identity = `restored at ${Date.now()}`;
    this.#now = await lead(backup, this.#report);
    await this.addHost();
  }

  /** Runs the retention of queues as if `ms` had passed. */
  async expire(ms: number): Promise<void> {
    await expireByQueue(this.#now.master.parts, Date.now() + ms);
  }

  /** It only reads the leader's state, so it changes no seed's events. */
  async #disrupt(): Promise<void> {
    const period = { from: Date.now(), until: Infinity };
    this.disruptions.push(period);
    do await pause(500);
    while (!this.#isIntact());
    period.until = Date.now();
  }

  /** Whether a leader has exactly the live workers, including one with the newest code. */
  #isIntact(): boolean {
    const { loop } = this.#now.master.parts;
    if (!loop.leads || !this.hosts.some(({ version }) => version === this.version)) return false;
    return loop.peek(({ workers, term }) =>
      [...workers.values()].every((worker) =>
        this.hosts.some(({ id }) => id === worker.info.id)
          ? worker.state === "active" && worker.term === term
          : ["drained", "lost", "gone"].includes(worker.state),
      ),
    );
  }

  async stop(): Promise<void> {
    for (const host of this.hosts.splice(0)) host.close(0);
    await Promise.all(this.#allHosts.map(({ exited }) => exited.promise));
    this.#now.master.kill();
    closeAllServers();
    await pause(100);
  }
}

async function lead(store: MemoryStore, report: Report, id = "m1", port = 0): Promise<Connected> {
  return connect(store, await startOn(store, report, id, port));
}

async function startOn(store: MemoryStore, report: Report, id: string, port: number) {
  const journal = new MemoryJournal(store, { latencyMs: 2 });
  const master = await startMaster({ id, journal, port, report });
  // A journaled alert would shift the timing of the recorded seeds. The seeds in `liveness` keep the watch.
  master.parts.health.stop();
  return master;
}

async function connect(store: MemoryStore, master: RunningMaster): Promise<Connected> {
  while (!master.parts.loop.leads) await pause(20);
  const { transport } = nodeTransport(new Dialer(), 8);
  const client = createClient({ masters: [master.url], token, transport });
  // A retry waits until the job's attempts have stopped, which takes over a minute if most workers vanished (L8).
  const jobs = createProducer({ skein: Object(namedJobsOf(client)), callTimeout: "5m" });
  return { store, master, client, jobs };
}
