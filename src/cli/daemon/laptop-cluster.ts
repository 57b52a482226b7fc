// Starts and stops the master, worker and gateway processes of `skein up`.

import { join } from "node:path";
import { createClient } from "../../client/client.ts";
import { readSavedText } from "../../lib/files/saved-text.ts";
import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { usable } from "../../lib/capacity.ts";
import { httpTransport } from "../../link/http-transport.ts";
import type { AppConsole } from "./app-console.ts";
import { startChild, type Child, type Ready } from "./children.ts";
import type { Io } from "../process/io.ts";
import { graceMsAmong } from "./grace-flag.ts";
import { firstService, Gateway } from "./laptop-gateway.ts";
import { hasPort, listenWords, type ListenFlags } from "./listen-flags.ts";
import type { Service } from "./supervisor.ts";
import { withoutSecrets } from "../../sdk/secret-names.ts";

export interface LaptopClusterOptions {
  readonly dataDir: string;
  /** The number of masters. m1 listens on `port` and the others on free ports. All share one journal. */
  readonly masters: number;
  readonly port: number;
  /** Only the first master opens it. */
  readonly proxyPort?: number | undefined;
  readonly listening: ListenFlags;
  /** The id of the first master. */
  readonly firstId: string;
  readonly masterWords?: readonly string[];
  readonly workerWords?: readonly string[] | undefined;
  readonly workers: number;
  /** The workers and the gateway are named after this. */
  readonly host: string;
  /** Without a port, the gateway takes its usual one or the next that is free. */
  readonly gatewayPort: number | undefined;
  readonly logLevel: string;
  /** Only the masters get its secrets. */
  readonly env: Io["env"];
  /** Receives each line that a child prints on stderr. */
  readonly onLine: (child: string, line: string) => void;
  /** Receives the output and the failures of the workers' app. */
  readonly appConsole?: AppConsole | undefined;
}

export interface MasterService extends Service {
  /** Empty until the master is ready. It stays the same across restarts. */
  readonly url: string;
  /** The address for other machines, with --listen. */
  readonly address: string | undefined;
}

/** Extra time for workers to end their attempts, to let their app clean up, and to get their reports recorded. */
const reportMs = 14_000;
const masterStopMs = 5_000;
const forcedMs = 1_000;
const registeredMs = 15_000;
const electedMs = 10_000;
/** The timeout for asking a local master whether it leads. */
const askMs = 1_000;
const notifyMs = 500;
const pollMs = 20;
const mib = 1024 * 1024;
const memoryShare = 0.8;

export class LaptopCluster {
  readonly masters: Master[] = [];
  readonly workers: Worker[] = [];
  readonly #options: LaptopClusterOptions;
  #gateway: Gateway | undefined;
  #host: string;
  #token = "";
  #client: Client | undefined;

  constructor(options: LaptopClusterOptions) {
    this.#options = options;
    this.#host = options.host;
    // The first master starts alone, so that it creates the journal and becomes the leader.
    this.#startMaster(options.firstId, options.port);
  }

  /** The URLs of the masters that have started. */
  get urls(): readonly string[] {
    return this.masters.map(({ url }) => url).filter((url) => url !== "");
  }

  get token(): string {
    return this.#token;
  }

  /** Undefined until the masters are ready. */
  get client(): Client | undefined {
    return this.#client;
  }

  get services(): readonly Service[] {
    return [...this.masters, ...this.workers, ...this.#gateways];
  }

  get #gateways(): readonly Gateway[] {
    return this.#gateway ? [this.#gateway] : [];
  }

  get children(): readonly Child[] {
    return this.services.map(({ child }) => child);
  }

  /** Waits until all masters are ready. @throws ChildFailed */
  async mastersReady(): Promise<void> {
    const { dataDir, masters, port, listening, firstId } = this.#options;
    await this.#answers();
    this.#token = readSavedText(join(dataDir, "token")).trim();
    // Other machines and their firewalls need stable ports: 7422 and up. 7421 is for workers.
    const isFixed = listening.listen !== undefined && port !== 0 && port + masters <= 65_535;
    for (let n = 2; n <= masters; n++) {
      const id = firstId === "m1" ? `m${n}` : `${firstId}-${n}`;
      this.#startMaster(id, isFixed ? port + n : 0, isFixed ? ["--next-port"] : []);
    }
    await this.#answers();
    this.#client = this.#clientOf(this.urls);
    const end = performance.now() + electedMs;
    while (masters > 1 && !(await this.leader()) && performance.now() < end) await delay(pollMs);
  }

  /** Names the workers after their master if another `skein up` of this cluster has the same host name. */
  async avoidTakenNames(): Promise<void> {
    // Without a leader, no worker is connected.
    const page = await this.#client
      ?.workers({ filter: "state:active", limit: 1_000 }, { strong: true, retryMs: askMs })
      .catch(() => {});
    const ids = this.#workerIds();
    if (page?.items.some(({ id, connected }) => connected && ids.includes(id)))
      this.#host = this.#options.firstId;
  }

  #workerIds(): string[] {
    const { workers: length } = this.#options;
    return Array.from({ length }, (_, i) => (length === 1 ? this.#host : `${this.#host}-${i + 1}`));
  }

  /** Starts all workers, each with its share of this machine. */
  startWorkers(): void {
    const workers = this.#workerIds();
    const share = shareOf(workers.length);
    for (const id of workers) {
      const args = [
        "worker",
        ...this.#clusterArgs(),
        "--id",
        id,
        ...share,
        "--leave-blobs",
        ...(this.#options.appConsole ? ["--relay-output"] : []),
        ...(this.#options.workerWords ?? []),
      ];
      this.workers.push(new Worker(id, () => this.#start(`worker ${id}`, args)));
    }
  }

  /** Waits until all workers are connected and can take tasks. @throws ChildFailed */
  async workersReady(): Promise<readonly Ready[]> {
    const ready = await Promise.all(this.workers.map(({ child }) => child.ready));
    const wanted = new Set(this.workers.map(({ id }) => id));
    const end = performance.now() + registeredMs;
    while (performance.now() < end) {
      // The call fails if a master has just died and is restarting.
      const page = await this.#client?.workers({ limit: 1_000 }).catch(() => undefined);
      const there = page?.items.filter((one) => one.connected && wanted.has(one.id)) ?? [];
      if (there.length === wanted.size) break;
      await delay(pollMs);
    }
    return ready;
  }

  /** Starts the gateway as soon as the cluster has a service. Rejects if the signal is aborted before that. */
  async startGateway(signal: AbortSignal): Promise<Service> {
    await firstService(this.#clientOf(this.urls), signal);
    const { gatewayPort, listening } = this.#options;
    // A port in --advertise is the master's.
    const { advertise } = listening;
    const own = {
      ...listening,
      advertise: advertise && !hasPort(advertise) ? advertise : undefined,
    };
    const listen = listening.listen === undefined ? [] : listenWords(own);
    const args = ["gateway", ...this.#clusterArgs(), "--id", this.#host, ...listen];
    const start = (port: number | undefined) =>
      this.#start("gateway", port === undefined ? args : [...args, "--port", String(port)]);
    this.#gateway = new Gateway(this.#host, gatewayPort, start);
    return this.#gateway;
  }

  /** Creates an invitation for any number of workers, and returns the commands to paste on their machines. */
  async inviteWorkers(): Promise<string[]> {
    const { linesOf, makeInvitation } = await import("../connection/invitation.ts");
    // Without workers, nothing has waited for the election yet.
    const end = performance.now() + electedMs;
    while (!(await this.leader()) && performance.now() < end) await delay(pollMs);
    return linesOf(await makeInvitation(this.#clientOf(this.urls), { role: "worker" }));
  }

  /** Counts the tasks and the calls that a shutdown waits for. Both are 0 if no master responds. */
  async running(): Promise<{ readonly tasks: number; readonly calls: number }> {
    const none = { tasks: 0, calls: 0 };
    const client = this.#client;
    if (!client) return none;
    const once = { retryMs: 0 };
    try {
      const [workers, status, services] = await Promise.all([
        client.workers({ limit: 1_000 }, once),
        client.status(once),
        client.services(once),
      ]);
      const held = workers.items.reduce((sum, worker) => sum + worker.running, 0);
      const calls = services.items.reduce((sum, one) => sum + (one.calls?.running ?? 0), 0);
      // A worker's count includes service replicas, but the count in the status does not.
      return { tasks: Math.min(held, status.tasks.assigned), calls };
    } catch {
      // The master is gone. The next one will learn from the workers what is running.
      return none;
    }
  }

  /** Makes a cluster that starts in this directory during our shutdown wait instead of fail. */
  announceEnd(): void {
    for (const child of this.children) child.announceEnd();
  }

  /** How long running tasks may take to finish at shutdown. */
  get graceMs(): number {
    return graceMsAmong(this.#options.workerWords);
  }

  /** Drains the workers, then stops the masters. The leader stops last, to avoid an election. */
  async end(): Promise<void> {
    await endAll(this.workers, this.graceMs + reportMs);
    // The gateway has already notified the leader that the replicas have no more calls. Any remaining calls have no
    // replica.
    await endAll(this.#gateways, notifyMs);
    // Give waiting clients time to receive the last outcomes.
    await delay(notifyMs);
    const leader = await this.leader();
    await endAll(
      this.masters.filter((master) => master !== leader),
      masterStopMs,
    );
    if (leader) await endAll([leader], masterStopMs);
  }

  /** Stops all processes immediately, killing running tasks. */
  async endNow(): Promise<void> {
    for (const child of this.children) child.release();
    await ended(this.children, masterStopMs);
  }

  /** Handles the second Ctrl-C by killing the processes. The journal is crash-safe. */
  async force(): Promise<void> {
    for (const { child } of [...this.workers, ...this.#gateways]) child.kill("SIGKILL");
    for (const { child } of this.masters) child.kill("SIGTERM");
    await ended(this.children, forcedMs);
  }

  #startMaster(id: string, port: number, atFirst: readonly string[] = []): void {
    const { dataDir, masters, listening, proxyPort, masterWords = [] } = this.#options;
    const name = masters === 1 ? "master" : `master ${id}`;
    const args = [
      "master",
      "--data",
      dataDir,
      "--id",
      id,
      ...listenWords(listening),
      ...masterWords,
      ...(proxyPort && this.masters.length === 0 ? ["--proxy-port", String(proxyPort)] : []),
    ];
    const start = (at: number, more: readonly string[] = []) =>
      this.#start(name, [...args, "--port", String(at), ...more]);
    this.masters.push(new Master(id, start(port, atFirst), start));
  }

  async #answers(): Promise<void> {
    await Promise.all(this.masters.map((master) => master.answers()));
  }

  /** Returns the master that reports itself as the leader. */
  async leader(): Promise<MasterService | undefined> {
    const living = this.masters.filter(({ child, url }) => child.lives && url !== "");
    const leads = await Promise.all(
      living.map(async ({ url }) => {
        const signal = AbortSignal.timeout(askMs);
        return this.#clientOf([url])
          .status({ signal, retryMs: 0 })
          .then(({ master }) => master.leads)
          .catch(() => false);
      }),
    );
    return living[leads.indexOf(true)];
  }

  #clusterArgs(): readonly string[] {
    return ["--data", this.#options.dataDir, ...this.urls.flatMap((url) => ["--master", url])];
  }

  #clientOf(masters: readonly string[]): Client {
    const token = this.#token;
    return createClient({ masters, token, transport: httpTransport, retryMs: 2_000 });
  }

  #start(name: string, args: readonly string[]): Child {
    const { env: all, logLevel, onLine, appConsole } = this.#options;
    const env = args[0] === "master" ? { ...all, SKEIN_PROXY_PORT: "" } : withoutSecrets(all);
    const log = ["--log-level", logLevel, "--log-format", "text"];
    return startChild({
      name,
      args: [...args, ...log],
      env,
      onLine: (line) => onLine(name, line),
      appConsole,
    });
  }
}

class Master implements MasterService {
  readonly kind = "master";
  readonly id: string;
  url = "";
  address: string | undefined;
  child: Child;
  readonly #start: (port: number) => Child;

  constructor(id: string, child: Child, start: (port: number) => Child) {
    this.id = id;
    this.#start = start;
    this.child = child;
  }

  /** @throws ChildFailed */
  async answers(): Promise<void> {
    if (this.url !== "") return;
    const { url = "", address } = await this.child.ready;
    [this.url, this.address] = [url, address];
  }

  /** Restarts on the same port, where clients and workers expect the master. */
  startAgain(): Child {
    this.child = this.#start(Number(new URL(this.url).port || 80));
    return this.child;
  }
}

class Worker implements Service {
  readonly kind = "worker";
  readonly id: string;
  child: Child;
  readonly #start: () => Child;

  constructor(id: string, start: () => Child) {
    this.id = id;
    this.#start = start;
    this.child = start();
  }

  startAgain(): Child {
    this.child = this.#start();
    return this.child;
  }
}

async function endAll(
  owners: readonly { readonly child: Child }[],
  gracePeriodMs: number,
): Promise<void> {
  const children = owners.map(({ child }) => child);
  for (const child of children) child.kill("SIGTERM");
  await ended(children, gracePeriodMs);
}

/** Waits for the children to exit, and kills those that are late. */
async function ended(children: readonly Child[], ms: number): Promise<void> {
  const giveUp = new AbortController();
  const late = delay(ms, giveUp.signal).then(
    () => children.forEach((child) => child.kill("SIGKILL")),
    () => {},
  );
  await Promise.all(children.map(({ exited }) => exited));
  giveUp.abort();
  await late;
}

/** Returns the flags that split the machine among several workers. A single worker needs none. */
function shareOf(workers: number): readonly string[] {
  if (workers <= 1) return [];
  const all = usable();
  const cpus = Math.max(1, Math.floor(all.cpus / workers));
  const memoryMiB = Math.floor(((all.memoryBytes / mib) * memoryShare) / workers);
  return ["--cpus", String(cpus), "--memory", `${memoryMiB}MiB`];
}
