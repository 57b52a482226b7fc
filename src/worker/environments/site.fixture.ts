// A worker's environments with real slots, but without an agent or a master.

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { endReason } from "../../protocol/model.ts";
import { trialJob } from "../health.ts";
import type { SlotOutcome } from "../slots/executor.ts";
import { createExecutor, type SlotExecutor } from "../slots/parent/process-executor.ts";
import type { SandboxOptions } from "../slots/parent/sandbox.ts";
import { taskPrelude, withoutHeads } from "../slots/slot-trial.fixture.ts";
import { Environments } from "./environments.ts";
import type { PrepareOptions } from "./prepare-options.ts";

const module = `export const t = task("trial", () => process.env.GREETING);`;

export class Site {
  readonly dir: string;
  readonly environments: Environments;
  isLeaving = false;
  daysAhead = 0;
  readonly #tasks: SlotExecutor;
  readonly #timers = new Set<{ ms: number; fire: () => void }>();
  #count = 0;

  constructor(options: PrepareOptions & { dir?: string; sandbox?: SandboxOptions } = {}) {
    this.dir = options.dir ?? mkdtempSync(join(tmpdir(), "skein-layers-"));
    const bundle = join(this.dir, "bundles", "bundle.mjs");
    mkdirSync(join(this.dir, "bundles"), { recursive: true });
    writeFileSync(bundle, taskPrelude + module);
    const tasks = (this.#tasks = createExecutor({
      dataDir: this.dir,
      workerId: "w1",
      log: silentLog,
      clock: { ...systemClock, after: this.#after },
      sandbox: options.sandbox,
      bundlePath: async () => bundle,
      storeResult: () => Promise.reject(new Error("results are small here")),
      isLeaving: () => this.isLeaving,
      environmentOf: (job) => this.environments.of(job),
    }));
    const retentionClock = { wall: () => Date.now() + this.daysAhead * 86_400_000 };
    this.environments = new Environments(options, {
      tasks,
      executor: tasks,
      retentionClock,
      onChange: () => {},
    });
    this.environments.open();
  }

  /** Long timers fire only by `expire`. */
  readonly #after: Clock["after"] = (ms, fire) => {
    if (ms < 5_000) return systemClock.after(ms, fire);
    const timer = { ms, fire };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  };

  /** Fires the timers that were set for exactly this long. */
  expire(ms: number): void {
    for (const timer of Array.from(this.#timers))
      if (timer.ms === ms && this.#timers.delete(timer)) timer.fire();
  }

  get files(): string[] {
    const root = join(this.dir, "environments");
    return existsSync(root) ? readdirSync(root) : [];
  }

  has(...scripts: string[]): boolean {
    return this.files.some((name) => name.startsWith(hashOf(scripts).slice(0, 16)));
  }

  /** Starts a slot with one attempt. Each of the scripts prepares a layer. */
  start(scripts: string[], command = "true", more: Partial<JobDescriptor> = {}) {
    const layers = scripts.map((script, i) => ({
      name: `layer${i}`,
      files: [],
      prepare: ["sh", "-c", script],
      hash: hashOf(scripts.slice(0, i + 1)),
    }));
    const code = {
      kind: "command",
      argv: ["sh", "-c", command],
      env: { OWN: "job" },
      stdin: "none",
    } as const;
    const job = { ...trialJob, code, environment: { layers }, ...more };
    const given = { job, task: this.#count++, attempt: 1, fence: 0, input: Buffer.from("null") };
    const events: string[] = [];
    const activity = { count: 0 };
    let resolve: (outcome: SlotOutcome) => void;
    const end = new Promise<SlotOutcome>((done) => (resolve = done)).then((outcome) => ({
      reason: endReason(outcome.code).name,
      logBytes: outcome.logBytes,
      value: JSON.parse(Buffer.from(outcome.value).toString()),
    }));
    const slot = this.environments.start(job, this.#count, {
      onReady: () => slot.give([given]),
      onOutcomes: (outcomes) => outcomes.forEach(resolve),
      onPreparing: (on) => events.push(on ? "preparing" : "prepared"),
      onDropped: () => events.push("dropped"),
      onStarted: () => {},
      onProgress: () => {},
      onActive: () => activity.count++,
      onExit: () => events.push("exit"),
    });
    return { slot, given, end, events, activity, stderr: () => this.#stderr(given.task) };
  }

  /** What the task has printed so far. */
  #stderr(task: number): Promise<string> {
    const chunks: Uint8Array[] = [];
    const query = {
      job: trialJob.id,
      task,
      attempt: 1,
      stream: "stderr",
      from: 0,
      follow: false,
    } as const;
    return new Promise((resolve) => {
      this.#tasks.readLog(query, ({ bytes, end }) => {
        chunks.push(bytes);
        if (end) resolve(withoutHeads(Buffer.concat(chunks)));
      });
    });
  }

  async close(): Promise<void> {
    await this.environments.close();
    await this.#tasks.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

function hashOf(scripts: readonly string[]): string {
  return createHash("sha256").update(scripts.join("\0")).digest("hex");
}
