// A master in this process, and hosted workers with tokens of the role `app`.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { createClient, type Client } from "../../../src/client/index.ts";
import { silentLog } from "../../../src/lib/log.ts";
import { startMaster } from "../../../src/master/master.ts";
import type { RunningMaster } from "../../../src/master/running-master.ts";
import { createWorker } from "../../../src/worker/hosted/index.ts";
import type { HostedWorkerOptions, WorkerEvents } from "../../../src/worker/hosted/index.ts";
import { Relay } from "../../tools/relay.ts";

type MasterOptions = Partial<Parameters<typeof startMaster>[0]>;

export class Stage implements AsyncDisposable {
  readonly dir: string;
  readonly #options: MasterOptions;
  #master: RunningMaster;
  #apps = 0;

  static async start(options: MasterOptions = { journalUrl: "memory:" }): Promise<Stage> {
    const dir = await mkdtemp(join(tmpdir(), "skein-hosted-"));
    const master = await startMaster({ dataDir: dir, port: 0, log: silentLog, ...options });
    return new Stage(dir, master, options);
  }

  private constructor(dir: string, master: RunningMaster, options: MasterOptions) {
    this.dir = dir;
    this.#master = master;
    this.#options = options;
  }

  get url(): string {
    return this.#master.url;
  }

  get token(): string {
    return this.#master.token;
  }

  /** A new client each time, so that none remembers a position in the journal. */
  get admin(): Client {
    return createClient({ masters: [this.url], token: this.token });
  }

  /** Returns the options for the workers of a new app. */
  async newApp(app = `app-${++this.#apps}`): Promise<{ app: string; url: string; token: string }> {
    const { token } = await this.admin.createToken({ name: app, role: "app" });
    return { app, url: this.url, token };
  }

  /** Stops the master, calls `meanwhile`, and starts it again on the same port. */
  async restart(meanwhile: () => Promise<unknown>): Promise<void> {
    const port = Number(new URL(this.url).port);
    await this.#master[Symbol.asyncDispose]();
    await meanwhile();
    this.#master = await startMaster({ dataDir: this.dir, port, log: silentLog, ...this.#options });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#master[Symbol.asyncDispose]();
    await rm(this.dir, { recursive: true, force: true });
  }
}

/** A worker that records its events, and closes with the test. */
export function watched(options: HostedWorkerOptions) {
  const worker = createWorker(options);
  const seen: { [Name in keyof WorkerEvents]: WorkerEvents[Name][] } = {
    started: [],
    succeeded: [],
    failed: [],
    progress: [],
    log: [],
    problem: [],
  };
  for (const name of Object.keys(seen) as (keyof WorkerEvents)[])
    worker.on(name, (event) => (seen[name] as unknown[]).push(event));
  onTestFinished(() => worker.close({ grace: 0 }));
  return { worker, jobs: worker.jobs, seen };
}

/** Forwards connections to `target`, unless the test says otherwise. It closes with the test. */
export async function openRelay() {
  const tcp: Relay = await Relay.open(() => Number(new URL(relay.target).port));
  onTestFinished(() => tcp[Symbol.dispose]());
  const relay = {
    url: `http://127.0.0.1:${tcp.port}`,
    target: "",
    isCut: false,
    cut() {
      relay.isCut = true;
      tcp.cutAll();
    },
  };
  tcp.greet = () => (relay.isCut ? "reset" : "accept");
  return relay;
}

export function untilAborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
}
