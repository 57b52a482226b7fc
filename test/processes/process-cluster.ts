/**
 * A cluster of real master and worker processes, run from the built CLI in a private directory on free
 * loopback ports. It kills by pid, and only processes that it started.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { connect, type Skein } from "skein";
import { hashOfToken } from "../../src/cli/connection/invitation.ts";
import { newToken } from "../../src/protocol/access/token.ts";
import { MasterProcess } from "./master-process.ts";
import { describeProcess, endProcess, processesIn, tryKill, until } from "./tools.ts";

export {
  describeProcess,
  descendantsOf,
  endProcess,
  hasEnded,
  isAlive,
  processesIn,
  until,
} from "./tools.ts";

export const cli: string = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));

export interface ProcessClusterOptions {
  readonly workers: number;
  /** An existing data directory to use. It is deleted with the cluster. */
  readonly dir?: string;
  /** The number of masters, which are named m1, m2 and so on. The default is 1. */
  readonly masters?: number;
  /** The journal's URL. The default is SQLite in the cluster's directory. */
  readonly journal?: string;
  /** Returns the address to dial instead of a master's own. It is passed to --advertise and to the workers. */
  readonly advertise?: (master: MasterProcess) => string;
  /** Called right after each master or worker is spawned. */
  readonly spawned?: (name: string, child: ChildProcess) => void;
  /** Gives each worker its own host name and data directory, so that blobs travel by HTTP, not by links. */
  readonly machines?: boolean;
  /** Added to the arguments of every master. */
  readonly masterArgs?: readonly string[] | ((id: string) => readonly string[]);
  /** Added to the arguments of every worker. */
  readonly workerArgs?: readonly string[];
  /** The number of CPUs that each worker offers. The default is 1. */
  readonly cpus?: number;
  /** How long the clients from `connect` retry a call. The default is the SDK's. */
  readonly retryMs?: number;
  /**
   * Picks the Node binary each time the named master or worker starts. The default is the one that runs the
   * tests.
   */
  readonly node?: (name: string) => string;
  /** The CLI that the next process starts from. The default is this checkout's. */
  readonly cli?: () => string;
  /** Added to the processes' environment. `command` is the first argument, such as `master`. */
  readonly env?: (dir: string, command?: string) => Readonly<Record<string, string>>;
}

export class ProcessCluster implements AsyncDisposable {
  readonly dir: string;
  readonly masters: readonly MasterProcess[];
  readonly #options: ProcessClusterOptions;
  readonly #workers = new Map<string, ChildProcess>();
  readonly #errors: string[] = [];
  #stderr = "";

  private constructor(dir: string, options: ProcessClusterOptions) {
    this.dir = dir;
    this.#options = options;
    this.masters = Array.from(
      { length: options.masters ?? 1 },
      (_, i) => new MasterProcess(this, `m${i + 1}`),
    );
  }

  static async start(options: ProcessClusterOptions): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(
      options.dir ?? (await mkdtemp(join(tmpdir(), "skein-"))),
      options,
    );
    try {
      await cluster.startMasters();
      for (let n = 1; n <= options.workers; n++) cluster.startWorker(`w${n}`);
      if (options.workers > 0) await cluster.workersActive(options.workers);
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The URL of the first master. */
  get url(): string {
    return this.masters[0]?.url ?? "";
  }

  /** The addresses at which clients and workers reach the masters. */
  get urls(): readonly string[] {
    const { advertise } = this.#options;
    const known = this.masters.filter(({ url }) => url !== "");
    return known.map((master) => advertise?.(master) ?? master.url);
  }

  get token(): string {
    return readFileSync(join(this.dir, "token"), "utf8").trim();
  }

  /** The process of the first master. */
  get master(): ChildProcess {
    return this.#first.child;
  }

  spawnMaster(master: MasterProcess, args: readonly string[]): ChildProcess {
    const { journal, advertise, spawned, masterArgs = [] } = this.#options;
    const child = this.spawn([
      ...args,
      ...(typeof masterArgs === "function" ? masterArgs(master.id) : masterArgs),
      ...(journal === undefined ? [] : ["--journal", journal]),
      ...(advertise ? ["--advertise", advertise(master)] : []),
    ]);
    spawned?.(master.id, child);
    return child;
  }

  get #first(): MasterProcess {
    const [first] = this.masters;
    if (!first) throw new Error("a cluster has one master at least");
    return first;
  }

  /** The end of the processes' stderr output, to show when a test fails. */
  get stderr(): string {
    return this.#stderr;
  }

  /** All log lines that the processes wrote at level "error". */
  get errors(): readonly string[] {
    return this.#errors;
  }

  connect(): Promise<Skein> {
    return connect({ url: this.urls.join(","), token: this.token, retryMs: this.#options.retryMs });
  }

  /** Creates a token with the role `app`. */
  async appToken(app: string): Promise<string> {
    const token = newToken(undefined);
    await using skein = await this.connect();
    await skein.client.makeToken({ name: app, role: "app", hash: hashOfToken(token) });
    return token;
  }

  /** Starts the first master as the leader, then the others as standbys. */
  async startMasters(): Promise<void> {
    await this.startMaster();
    const others = this.masters.slice(1);
    for (const master of others) master.spawn();
    await Promise.all(others.map((master) => master.answers()));
  }

  /** Waits for a leader. If several masters claim to lead, returns the one with the highest term. */
  async leader(): Promise<MasterProcess> {
    let found: MasterProcess | undefined;
    await until(async () => {
      const living = this.masters.filter(({ lives }) => lives);
      const terms = await Promise.all(living.map(termLed));
      const highest = Math.max(...terms);
      found = highest > 0 ? living[terms.indexOf(highest)] : undefined;
      return found !== undefined;
    });
    if (!found) throw new Error("nobody leads");
    return found;
  }

  /** Returns the running masters other than the leader. */
  async standbys(): Promise<MasterProcess[]> {
    const leader = await this.leader();
    return this.masters.filter((master) => master !== leader && master.lives);
  }

  // ── clusters with one master ─────────────────────────────────────────────────────────────

  /** Starts the master and waits until it leads. Returns the elapsed milliseconds. */
  async startMaster(): Promise<number> {
    const began = performance.now();
    this.beginMaster();
    await this.masterReady();
    return performance.now() - began;
  }

  /** Spawns the master. Use `masterReady` to wait for it. */
  beginMaster(): ChildProcess {
    return this.#first.spawn();
  }

  /** Waits until the master leads. Throws with the cluster's stderr if it exits before it listens. */
  async masterReady(): Promise<void> {
    await this.#first.answers();
    await until(async () => (await this.#first.status())?.master.leads === true);
  }

  /** Sends SIGKILL and waits for the exit. */
  async killMaster(): Promise<void> {
    await this.#first.kill();
  }

  /** Sends SIGTERM and resolves with the exit code. */
  stopMaster(): Promise<number | null> {
    return this.#first.stop();
  }

  // ── workers ──────────────────────────────────────────────────────────────────────────────

  startWorker(id: string, more: readonly string[] = []): ChildProcess {
    const masters = this.urls.flatMap((url) => ["--master", url]);
    const args = ["worker", "--data", this.#dataDirOf(id), ...masters, "--id", id];
    const { cpus = 1, workerArgs = [] } = this.#options;
    const child = this.spawn([...args, "--cpus", String(cpus), ...workerArgs, ...more]);
    this.#workers.set(id, child);
    this.#options.spawned?.(id, child);
    return child;
  }

  /** The folder that only this worker writes to. */
  workerDir(id: string): string {
    return join(this.#dataDirOf(id), "workers", id);
  }

  #dataDirOf(worker: string): string {
    return this.#options.machines ? join(this.dir, "machines", worker) : this.dir;
  }

  worker(id: string): ChildProcess {
    const child = this.#workers.get(id);
    if (!child) throw new Error(`there is no worker ${id}`);
    return child;
  }

  async killWorker(id: string): Promise<void> {
    await endProcess(this.worker(id), "SIGKILL");
  }

  /** Kills all masters and workers at once. */
  async killAll(): Promise<void> {
    const workers = [...this.#workers.values()].map((one) => endProcess(one, "SIGKILL"));
    await Promise.all([...this.masters.map((master) => master.kill()), ...workers]);
  }

  async workersActive(count: number): Promise<void> {
    await using skein = await this.connect();
    await until(async () => {
      const { items } = await skein.client.workers();
      return (
        items.filter(({ state, connected }) => state === "active" && connected).length >= count
      );
    });
  }

  /** Spawns the CLI with this cluster's token. */
  spawn(args: readonly string[], given?: string): ChildProcess {
    const name = args[args.indexOf("--id") + 1];
    const node = given ?? this.#options.node?.(name ?? "") ?? process.execPath;
    const child = spawn(node, [this.#options.cli?.() ?? cli, ...args], {
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        ...process.env,
        ...this.#options.env?.(this.dir, args[0]),
        ...(this.#options.machines && args[0] === "worker" && { SKEIN_HOSTNAME: name }),
        // Slots inherit it, so that processesIn() finds them.
        TEST_CLUSTER: this.dir,
        SKEIN_TOKEN: existsSync(join(this.dir, "token")) ? this.token : "",
      },
    });
    if (name !== undefined) this.#options.spawned?.(name, child);
    child.stdout?.resume();
    if (child.stderr) {
      createInterface({ input: child.stderr }).on("line", (line) => {
        this.#stderr = `${this.#stderr}${line}\n`.slice(-20_000);
        if (line.includes('"level":"error"')) this.#errors.push(line);
      });
    }
    return child;
  }

  /** Kills everything; throws when a process outlives its cluster (W7). */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.killAll();
    const none = () => processesIn(this.dir).length === 0;
    const left = await until(none, 10_000).catch(() => processesIn(this.dir).map(describeProcess));
    for (const pid of processesIn(this.dir)) tryKill(pid);
    await rm(this.dir, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
    if (left?.length) throw new Error(`processes outlived their cluster:\n${left.join("\n")}`);
  }
}

async function termLed(master: MasterProcess): Promise<number> {
  const status = await master.status();
  return status?.master.leads ? status.master.term : 0;
}
