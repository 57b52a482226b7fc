// Runs real replicas without an agent, and calls them as a gateway would.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingHttpHeaders, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import {
  type EndReason,
  endReason,
  endReasons,
  type Serves,
  type TaskError,
} from "../../protocol/model.ts";
import { logFile } from "../logs/log-address.ts";
import { partsFolder } from "../logs/log-parts.ts";
import type { Serving, Slot, SlotAttempt } from "../slots/executor.ts";
import { createExecutor, type ExecutorOptions } from "../slots/parent/process-executor.ts";
import { taskPrelude, withoutHeads } from "../slots/slot-trial.fixture.ts";
import { ReplicaExecutor } from "./replica-executor.ts";
import { replicaJob } from "./replica-job.fixture.ts";

/** Shorter than the test timeout, so that a failed wait can report what happened instead. */
const waitMs = 50_000;

export interface ReplicaOptions {
  /** The source of a module. It can call `task(name, run, more)`. */
  readonly module?: string;
  readonly argv?: readonly string[];
  readonly serves?: Partial<Serves>;
  readonly job?: Partial<JobDescriptor>;
  readonly executor?: Partial<ExecutorOptions>;
  /** The worker's folder lies this far below a temporary one. */
  readonly below?: string;
}

export interface CallOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal?: AbortSignal;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** Checks follow each other sooner than they really do. Their timeout stays, because the machine may be busy. */
const quickChecks: Clock = {
  ...systemClock,
  after: (ms, fire) =>
    systemClock.after(
      ms !== limits.healthTimeoutMs && ms > 1_000 && ms < limits.healthCheckMs ? 20 : ms,
      fire,
    ),
};

export class ReplicaTrial {
  readonly root = mkdtempSync(join(tmpdir(), "skein-replica-"));
  readonly tasks;
  readonly executor: ReplicaExecutor;
  readonly job: JobDescriptor;
  slot: Slot;
  readonly states: Serving[] = [];
  readonly loads: number[] = [];
  end: (TaskError & { readonly reason: string }) | undefined;
  hasExited = false;

  constructor({ module = "", argv, serves, job, executor, below = "w" }: ReplicaOptions) {
    const dataDir = join(this.root, below);
    const bundle = join(dataDir, "bundles", "bundle.mjs");
    mkdirSync(join(dataDir, "bundles"), { recursive: true });
    writeFileSync(bundle, taskPrelude + module);
    this.tasks = createExecutor({
      dataDir,
      workerId: "w1",
      bundlePath: () => Promise.resolve(bundle),
      storeResult: () => Promise.reject(new Error("a replica stores no result")),
      log: silentLog,
      clock: quickChecks,
      ...executor,
    });
    this.executor = new ReplicaExecutor({ tasks: this.tasks });
    const code = argv && ({ kind: "command", argv, env: {}, stdin: "none" } as const);
    this.job = { ...replicaJob(1, serves), ...(code && { code }), ...job };
    this.slot = this.start();
  }

  get #given(): SlotAttempt {
    return { job: this.job, task: 2, attempt: 1, fence: 77, input: new Uint8Array() };
  }

  /** Starts the replica, or its successor. */
  start(): Slot {
    this.states.length = 0;
    this.hasExited = false;
    this.slot = this.executor.start(this.job, 1, {
      onReady: () => this.slot.give([this.#given]),
      onServing: (serving) => this.states.push(serving),
      onLoad: (cpu) => this.loads.push(cpu),
      onOutcomes: ([item]) => {
        const error = JSON.parse(Buffer.from(item?.value ?? "").toString()) as TaskError;
        this.end = { ...error, reason: endReason(item?.code ?? 0).name };
      },
      onDropped: () => {},
      onStarted: () => {},
      onProgress: () => {},
      onExit: () => (this.hasExited = true),
    });
    return this.slot;
  }

  static async ready(options: ReplicaOptions): Promise<ReplicaTrial> {
    const trial = new ReplicaTrial(options);
    await trial.until(() => trial.states.length > 0 || trial.hasExited);
    if (!trial.hasExited) return trial;
    const problem = `${JSON.stringify(trial.end)}\n${trial.output}`;
    await trial[Symbol.asyncDispose]();
    throw new Error(`the replica has ended: ${problem}`);
  }

  get local(): string {
    return this.states[0]?.local ?? "";
  }

  get state(): string | undefined {
    return this.states.at(-1)?.state;
  }

  /** What the log holds so far. */
  get output(): string {
    try {
      const folder = partsFolder(
        logFile(this.tasks.logs.folder, { job: this.job.id, task: 2, attempt: 1 }),
      );
      return withoutHeads(readFileSync(join(folder, "0")));
    } catch {
      return ""; // Nothing has been printed.
    }
  }

  get(path: string, { headers = {}, body, signal }: CallOptions = {}): Promise<Answer> {
    const [host, port] = this.local.split(":");
    const target = port === undefined ? { socketPath: host } : { host, port };
    const method = body === undefined ? "GET" : "POST";
    return new Promise((resolve, reject) => {
      request({ ...target, path, method, headers, signal, agent: false }, (response) => {
        const head = { status: response.statusCode ?? 0, headers: response.headers };
        text(response).then((all) => resolve({ ...head, text: all }), reject);
      })
        .on("error", reject)
        .end(body);
    });
  }

  call(name: string, body: string, signal?: AbortSignal): Promise<Answer> {
    return this.get("/", { headers: { "skein-call": name }, body, ...(signal && { signal }) });
  }

  cancel(reason: EndReason = endReasons.unwanted, graceMs = waitMs): void {
    this.slot.cancel(this.#given, reason.code, graceMs);
  }

  async ended(): Promise<ReplicaTrial["end"]> {
    await this.until(() => this.hasExited);
    await this.tasks.logs.flushed();
    return this.end;
  }

  async prints(part: string): Promise<void> {
    await this.until(() => this.output.includes(part));
  }

  async until(condition: () => boolean): Promise<void> {
    const deadline = performance.now() + waitMs;
    while (!condition()) {
      if (performance.now() > deadline) {
        const seen = JSON.stringify({ states: this.states, end: this.end });
        throw new Error(`timed out: ${seen}\n${this.output.slice(-2_000)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.executor.close();
    await this.tasks.close();
    rmSync(this.root, { recursive: true, force: true });
  }
}
