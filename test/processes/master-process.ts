/** A real master process that tests can kill, pause, and restart on the same port. */
import type { ChildProcess } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { StatusView } from "skein/client";
import { endProcess, hasEnded, until } from "./tools.ts";

export interface MasterOwner {
  readonly dir: string;
  readonly token: string;
  /** The stderr output of the cluster's processes. */
  readonly stderr: string;
  /** Spawns a master with the cluster's shared settings, such as the journal. */
  spawnMaster(master: MasterProcess, args: readonly string[]): ChildProcess;
}

const askMs = 1_000;

export class MasterProcess {
  readonly id: string;
  readonly #owner: MasterOwner;
  #child: ChildProcess | undefined;
  #url = "";

  constructor(owner: MasterOwner, id: string) {
    this.#owner = owner;
    this.id = id;
  }

  get child(): ChildProcess {
    if (!this.#child) throw new Error(`master ${this.id} was never started`);
    return this.#child;
  }

  get lives(): boolean {
    return this.#child !== undefined && !hasEnded(this.#child);
  }

  /** The master's most recent URL, or "" before its first start. */
  get url(): string {
    return this.#url;
  }

  /** The master's folder in the data directory. */
  get own(): string {
    return join(this.#owner.dir, "masters", this.id);
  }

  /** Spawns the process. Use `answers` to wait for it. */
  spawn(): ChildProcess {
    rmSync(join(this.own, "address"), { force: true });
    const port = this.#url === "" ? "0" : new URL(this.#url).port;
    const args = ["master", "--data", this.#owner.dir, "--id", this.id, "--port", port];
    this.#child = this.#owner.spawnMaster(this, [...args, "--log-format", "json"]);
    return this.#child;
  }

  /**
   * Waits until the master responds, as leader or standby. Throws with the cluster's stderr if it exits
   * first.
   */
  async answers(): Promise<void> {
    const address = join(this.own, "address");
    const { child } = this;
    await until(() => {
      if (hasEnded(child)) {
        throw new Error(`master ${this.id} ended: ${this.#owner.stderr.slice(-2_000)}`);
      }
      return existsSync(address) && readFileSync(address, "utf8").endsWith("\n");
    });
    this.#url = readFileSync(address, "utf8").trim();
    await until(async () => (await this.status()) !== undefined);
  }

  /** Returns this master's own status, or undefined if the request fails or times out. */
  async status(): Promise<StatusView | undefined> {
    // A client would refuse the masters of older releases.
    const headers = { authorization: `Bearer ${this.#owner.token}` };
    const signal = AbortSignal.timeout(askMs);
    return fetch(`${this.#url}/v1/status`, { headers, signal })
      .then((response) => (response.ok ? (response.json() as Promise<StatusView>) : undefined))
      .catch(() => undefined);
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    if (this.#child) await endProcess(this.#child, "SIGKILL");
  }

  /** Sends SIGTERM and resolves with the exit code. */
  async stop(): Promise<number | null> {
    await endProcess(this.child, "SIGTERM");
    return this.child.exitCode;
  }

  pause(): void {
    this.child.kill("SIGSTOP");
  }

  resume(): void {
    this.child.kill("SIGCONT");
  }

  /** Kills the master if it is running, starts it, and waits until it responds. */
  async restart(): Promise<void> {
    await this.kill();
    this.spawn();
    await this.answers();
  }
}
