// A real etcd cluster on loopback ports, in a temporary folder, for tests and benchmarks.
//
//      await using etcd = await EtcdCluster.start();           // 3 members
//      await using journal = await openEtcdJournal({ url: etcd.url("/skein") });
//      etcd.pause(await etcd.leader());
//
// Members are numbered from 0. Disposing of the cluster removes all its processes and files.

import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, existsSync, mkdtempSync, openSync } from "node:fs";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { SecureContextOptions } from "node:tls";
import { EtcdConnection } from "../../src/journal/etcd/connection.ts";
import { methods, statusAnswer, type Status } from "../../src/journal/etcd/messages.ts";
import { numberField } from "../../src/journal/etcd/protobuf.fixture.ts";
import { systemClock } from "../../src/lib/clock.ts";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { findEtcd, howToGetEtcd } from "./find-etcd.ts";

export interface EtcdClusterOptions {
  /** The default is 3. */
  readonly members?: number;
  /** etcd's --quota-backend-bytes. The default is etcd's own. */
  readonly quotaBytes?: number;
  /** etcd's --heartbeat-interval and --election-timeout. The defaults are 50 and 500, half of etcd's own. */
  readonly heartbeatMs?: number;
  readonly electionMs?: number;
  /**
   * Requires TLS from clients. Holds the members' certificate files and the options for this class's own
   * calls.
   */
  readonly tls?: {
    readonly certFile: string;
    readonly keyFile: string;
    /** Clients must present a certificate signed by this CA. */
    readonly clientCaFile?: string;
    readonly client: SecureContextOptions;
  };
  /** More flags for every member. */
  readonly flags?: readonly string[];
}

interface Member {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  process: ChildProcess | undefined;
}

const startMs = 30_000;
const callMs = 2_000;
const startsMax = 3;
/**
 * The longest wait for SIGSTOP, which usually takes a few milliseconds. Outside Linux, `pause` always waits
 * this long.
 */
const stopMs = 1_000;

export class EtcdCluster implements AsyncDisposable {
  readonly #options: EtcdClusterOptions;
  readonly #binary: string;
  readonly #folder: string;
  readonly #members: readonly Member[];
  readonly #onExit = () => this.#killAll();

  /** Resolves when all members agree on a leader. Rejects if there is no etcd here: see `findEtcd`. */
  static async start(options: EtcdClusterOptions = {}): Promise<EtcdCluster> {
    const binary = findEtcd();
    if (binary === undefined) throw new Error(`no etcd to start: ${howToGetEtcd}`);
    for (let tries = 1; ; tries++) {
      const ports = await freePorts(2 * (options.members ?? 3));
      const cluster = new EtcdCluster(options, { binary, ports });
      try {
        await cluster.#startAll();
        return cluster;
      } catch (error) {
        // Another process may have taken a port since it was found to be free.
        const taken = /address already in use/.test(cluster.logs());
        await cluster[Symbol.asyncDispose]();
        if (!taken || tries === startsMax) throw error;
      }
    }
  }

  private constructor(
    options: EtcdClusterOptions,
    { binary, ports }: { binary: string; ports: readonly number[] },
  ) {
    this.#options = options;
    this.#binary = binary;
    this.#folder = mkdtempSync(join(tmpdir(), "skein-etcd-"));
    this.#members = Array.from({ length: ports.length / 2 }, (_, at) => ({
      name: `m${at}`,
      clientPort: ports[2 * at] ?? 0,
      peerPort: ports[2 * at + 1] ?? 0,
      process: undefined,
    }));
    process.once("exit", this.#onExit);
  }

  get size(): number {
    return this.#members.length;
  }

  /** Each member's client address, such as "127.0.0.1:2379". */
  get endpoints(): readonly string[] {
    return this.#members.map(({ clientPort }) => `127.0.0.1:${clientPort}`);
  }

  /** The process id of each member that runs. */
  get pids(): readonly (number | undefined)[] {
    return this.#members.map((member) => member.process?.pid);
  }

  /** Returns a journal URL without TLS or credentials. `prefix` starts with "/". */
  url(prefix: string): string {
    return `etcd://${this.endpoints.join(",")}${prefix}`;
  }

  /** A member's data directory. Copy or replace it only while the member is down. */
  dataDir(at: number): string {
    return join(this.#folder, this.#member(at).name);
  }

  /** Sends SIGKILL and waits for the exit. The member's data is kept. */
  async kill(at: number): Promise<void> {
    const member = this.#member(at);
    const { process: child } = member;
    if (!child) return;
    child.ref(); // Keep the event loop alive until the child exits.
    const exited = gone(child);
    child.kill("SIGKILL");
    await exited;
    member.process = undefined;
  }

  /** Sends SIGSTOP and blocks until all threads have stopped. The member's connections stay open. */
  pause(at: number): void {
    const { process: child } = this.#member(at);
    if (!child?.kill("SIGSTOP")) return;
    const end = performance.now() + stopMs;
    while (!hasStopped(child.pid) && performance.now() < end) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    }
  }

  resume(at: number): void {
    this.#member(at).process?.kill("SIGCONT");
  }

  /** Kills the member if it is running, and starts it with its existing data. Resolves when it knows a leader. */
  async restart(at: number): Promise<void> {
    await this.kill(at);
    this.#spawn(this.#member(at));
    await this.#until(
      async () => (await this.status(at)).leader !== "0",
      `member ${at} to be back`,
    );
  }

  /** Waits for a leader that responds, and returns its number. */
  async leader(): Promise<number> {
    let found = -1;
    await this.#until(async () => {
      const all = await Promise.all(
        this.#members.map((_, at) => this.status(at).catch(() => undefined)),
      );
      found = all.findIndex((one) => one !== undefined && one.leader === one.header.memberId);
      return found !== -1;
    }, "a leader");
    return found;
  }

  /** Transfers leadership to a member, which must be up to date. Resolves when it leads. */
  async moveLeader(to: number): Promise<void> {
    const { memberId } = (await this.status(to)).header;
    await this.#until(async () => {
      const from = await this.leader();
      if (from === to) return true;
      const message = numberField(1, BigInt(`0x${memberId}`));
      await this.call(from, "/etcdserverpb.Maintenance/MoveLeader", message);
      return (await this.leader()) === to;
    }, `member ${to} to lead`);
  }

  async status(at: number): Promise<Status> {
    return statusAnswer(await this.call(at, methods.status, Buffer.alloc(0)));
  }

  /** Makes a gRPC call to one member. */
  async call(at: number, method: string, message: Uint8Array, token?: string): Promise<Buffer> {
    const scheme = this.#options.tls ? "https" : "http";
    const endpoint = `${scheme}://${this.endpoints[at] ?? ""}`;
    const tls = this.#options.tls?.client;
    const connection = new EtcdConnection({ endpoint, tls, clock: systemClock });
    try {
      return await connection.call(method, message, { limitMs: callMs, token });
    } finally {
      connection.destroy(new Error("done"));
    }
  }

  /** The last lines that the members wrote, for the message of a failed test. */
  logs(): string {
    return this.#members
      .map(({ name }) => join(this.#folder, `${name}.log`))
      .filter((file) => existsSync(file))
      .map((file) => readFileSync(file, "utf8").slice(-4_000))
      .join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map((_, at) => this.kill(at)));
    rmSync(this.#folder, { recursive: true, force: true });
    process.off("exit", this.#onExit);
  }

  /** Restarts a member as the only one, as an operator does when the others are gone for good. */
  async forceAlone(at: number): Promise<void> {
    await this.kill(at);
    this.#spawn(this.#member(at), ["--force-new-cluster"]);
    await this.#until(async () => (await this.status(at)).leader !== "0", "the member to lead");
  }

  async #startAll(): Promise<void> {
    for (const member of this.#members) this.#spawn(member);
    await this.#until(async () => {
      const all = await Promise.all(this.#members.map((_, at) => this.status(at)));
      return new Set(all.map(({ leader }) => leader)).size === 1 && all[0]?.leader !== "0";
    }, "all members to agree on a leader");
  }

  #spawn(member: Member, more: readonly string[] = []): void {
    const { name, clientPort, peerPort } = member;
    const { quotaBytes, heartbeatMs = 50, electionMs = 500, tls, flags = [] } = this.#options;
    const scheme = tls ? "https" : "http";
    const peers = this.#members.map((one) => `${one.name}=http://127.0.0.1:${one.peerPort}`);
    const args = [
      `--name=${name}`,
      `--data-dir=${join(this.#folder, name)}`,
      `--listen-client-urls=${scheme}://127.0.0.1:${clientPort}`,
      `--advertise-client-urls=${scheme}://127.0.0.1:${clientPort}`,
      `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${peerPort}`,
      `--initial-cluster=${peers.join(",")}`,
      `--initial-cluster-token=${this.#folder}`,
      `--heartbeat-interval=${heartbeatMs}`,
      `--election-timeout=${electionMs}`,
      ...(quotaBytes === undefined ? [] : [`--quota-backend-bytes=${quotaBytes}`]),
      ...(tls ? [`--cert-file=${tls.certFile}`, `--key-file=${tls.keyFile}`] : []),
      ...(tls?.clientCaFile === undefined
        ? []
        : [`--trusted-ca-file=${tls.clientCaFile}`, "--client-cert-auth"]),
      ...flags,
      ...more,
    ];
    const log = openSync(join(this.#folder, `${name}.log`), "a");
    member.process = spawn(this.#binary, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    member.process.unref();
  }

  #member(at: number): Member {
    const member = this.#members[at];
    if (!member) throw new RangeError(`there is no member ${at}`);
    return member;
  }

  #killAll(): void {
    for (const { process: child } of this.#members) child?.kill("SIGKILL");
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #until(holds: () => Promise<boolean>, what: string): Promise<void> {
    const end = performance.now() + startMs;
    let last: unknown;
    while (performance.now() < end) {
      try {
        if (await holds()) return;
      } catch (error) {
        last = error;
        const dead = this.#members.find((one) => one.process && one.process.exitCode !== null);
        if (dead) break;
      }
      await sleep(20);
    }
    throw new Error(`waited in vain for ${what}\n${this.logs()}`, { cause: last });
  }
}

/** SIGSTOP takes effect a moment after it is sent, thread by thread. */
function hasStopped(pid: number | undefined): boolean {
  if (process.platform !== "linux") return false;
  const tasks = `/proc/${pid}/task`;
  try {
    return readdirSync(tasks).every((task) =>
      /\) [Tt] /.test(readFileSync(join(tasks, task, "stat"), "utf8")),
    );
  } catch {
    return false; // A thread exited after it was listed. The caller retries.
  }
}

function gone(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => child.once("exit", () => resolve()));
}
