/** Real masters, workers and gateways with one service, `web`, under a constant load. */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { createClient, type Client } from "skein/client";
import { present } from "../../../src/core/invariants.ts";
import { ProcessCluster } from "../process-cluster.ts";
import { endProcess, isAlive, until } from "../tools.ts";
import { CallLoad, type FailedCall } from "./call-load.ts";

const server = fileURLToPath(new URL("server.mjs", import.meta.url));

export type Kind = "good" | "crashing" | "never-ready";
export const workers = ["w1", "w2", "w3"];
const replicas = 3;

export class ServedCluster implements AsyncDisposable {
  readonly cluster: ProcessCluster;
  readonly client: Client;
  readonly gateways = new Map<string, { child: ChildProcess; port: number }>();
  readonly #callMs: number;
  #load: CallLoad | undefined;

  private constructor(cluster: ProcessCluster, callMs: number) {
    this.#callMs = callMs;
    this.cluster = cluster;
    this.client = createClient({ masters: cluster.urls, token: cluster.token, retryMs: 120_000 });
  }

  /** A replica takes `callMs` for each call. */
  static async start(
    env: Readonly<Record<string, string>> = {},
    { masters = 3, callMs = 15 } = {},
  ): Promise<ServedCluster> {
    const options = { workers: workers.length, masters, env: () => env };
    const served = new ServedCluster(await ProcessCluster.start(options), callMs);
    try {
      await Promise.all(["g1", "g2"].map((id) => served.startGateway(id)));
      await served.outcome(await served.deploy("good"));
      served.#load = new CallLoad(() => [...served.gateways.values()].map(({ port }) => port));
      await served.load.passes();
      return served;
    } catch (error) {
      await served[Symbol.asyncDispose]();
      throw error;
    }
  }

  get load(): CallLoad {
    if (!this.#load) throw new Error("the load has not begun");
    return this.#load;
  }

  async startGateway(id: string): Promise<void> {
    const masters = this.cluster.urls.flatMap((url) => ["--master", url]);
    const place = ["--data", this.cluster.dir, "--id", id, "--port", "0", "--json"];
    const child = this.cluster.spawn(["gateway", ...masters, ...place]);
    const input = present(child.stdout ?? undefined, "stdout");
    const [line] = (await once(createInterface({ input }), "line")) as [string];
    const { port } = JSON.parse(line) as { port: number };
    const ready = `http://127.0.0.1:${port}/.skein/ready`;
    const headers = { connection: "close" };
    await until(async () => (await fetch(ready, { headers })).ok);
    this.gateways.set(id, { child, port });
  }

  gateway(id: string): ChildProcess {
    return present(this.gateways.get(id), id).child;
  }

  /** Begins a deploy, and returns its version. */
  async deploy(kind: Kind): Promise<number> {
    const { version } = await this.client.setService("web", {
      code: { kind: "command", argv: [process.execPath, server] },
      env: {
        KIND: kind,
        CALL_MS: String(this.#callMs),
        LEDGER: this.#ledger,
        TEST_CLUSTER: this.cluster.dir,
      },
      replicas: { min: replicas, max: replicas },
      routes: ["/"],
      restart: true,
      // After an election, a stop takes all of this time.
      drainMs: 5_000,
      startMs: kind === "never-ready" ? 2_000 : 120_000,
    });
    return version;
  }

  /** Waits for the end of a deploy. Returns "done" or the error. */
  async outcome(version: number): Promise<string> {
    try {
      await until(
        async () => (await this.client.waitForVersion("web", version, { waitMs: 5_000 })).done,
        240_000,
      );
      return "done";
    } catch (error) {
      return String(error);
    }
  }

  /** Waits until exactly the wanted replicas run, all of one version and all ready. Returns that version. */
  async settled(): Promise<number> {
    let version = 0;
    await until(async () => {
      await this.load.passes(10);
      const { replicaList, current, next } = await this.client.service("web");
      version = next ?? current ?? 0;
      const ready = replicaList.filter((one) => one.state === "ready" && one.version === version);
      if (ready.length !== replicas || replicaList.length !== replicas) return false;
      // The record may be older than a kill, so the calls must show the same.
      await this.load.versions();
      return [...this.load.replicas.keys()].filter(isAlive).length === replicas;
    }, 240_000);
    return version;
  }

  /** The pid of a replica that answers calls. */
  async replica(): Promise<number> {
    await this.load.versions();
    return present([...this.load.replicas.keys()].find(isAlive), "replica");
  }

  get #ledger(): string {
    return join(this.cluster.dir, "ledger");
  }

  /** The POSTs that were carried out more than once. */
  doubled(): string[] {
    const text = existsSync(this.#ledger) ? readFileSync(this.#ledger, "utf8") : "";
    const seen = new Set<string>();
    const ids = text.split("\n").map((line) => line.split(" ")[0] ?? "");
    return ids.filter((id) => id !== "" && seen.size === seen.add(id).size);
  }

  /** Returns the calls that have failed since the last time. */
  async failures(): Promise<FailedCall[]> {
    await this.load.passes();
    return this.load.failed.splice(0);
  }

  async stopLoad(): Promise<void> {
    await this.#load?.[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const stopped = this.stopLoad();
    await Promise.all([...this.gateways.values()].map(({ child }) => endProcess(child, "SIGKILL")));
    await stopped;
    await this.cluster[Symbol.asyncDispose]();
  }
}
