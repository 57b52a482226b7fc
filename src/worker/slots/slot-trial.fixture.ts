// Drives one slot and records its events, so tests can wait for conditions instead of sleeping.

import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../lib/log.ts";
import { unusableIn } from "../../values/unusable.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { type Code, endReason } from "../../protocol/model.ts";
import { decodeStored, storedBit } from "../../protocol/outcome-block.ts";
import type { ResultSource } from "../payloads/upload.ts";
import type { Executor, HeldFiles, SlotAttempt, SlotOutcome } from "./executor.ts";
import {
  createExecutor,
  type ExecutorOptions,
  type SlotExecutor,
} from "./parent/process-executor.ts";
import type { ProcessSlot } from "./parent/process-slot.ts";
import type { SlotSupport } from "./parent/slot-support.ts";

/** Shorter than the test timeout, so that a failed wait can report what happened instead. */
const waitMs = 240_000;

export interface TrialOptions {
  /** The source of a module that exports tasks. It can call `task(name, run, more)`. */
  readonly module?: string;
  readonly command?: Omit<Extract<Code, { kind: "command" }>, "kind">;
  readonly job?: Partial<JobDescriptor>;
  readonly executor?: Partial<ExecutorOptions>;
  /** Starts the slots in place of the executor. */
  readonly slots?: (support: SlotSupport) => OtherSlots;
}

interface OtherSlots extends Executor {
  close(): Promise<unknown>;
}

/** A decoded outcome. */
export interface TrialEnd {
  readonly task: number;
  readonly attempt: number;
  readonly reason: string;
  readonly micros: number;
  readonly logBytes: number;
  readonly stored: boolean;
  readonly facts?: SlotOutcome["facts"];
  /** The stored payloads that the value refers to. */
  readonly payloads: readonly string[];
  // oxlint-disable-next-line typescript/no-explicit-any -- JSON, looked into by assertions
  readonly value: any;
}

export const taskPrelude = `const task = (name, run, more = {}) =>
  ({ [Symbol.for("skein.task")]: true, name, run, ...more });\n`;

export class Trial {
  readonly dataDir = mkdtempSync(join(tmpdir(), "skein-slot-"));
  readonly executor: SlotExecutor;
  /** The job of the attempts that are given next. */
  job: JobDescriptor;
  /** The attempts that were given, by task. */
  readonly given: SlotAttempt[] = [];
  readonly ends: TrialEnd[] = [];
  readonly dropped: SlotAttempt[] = [];
  readonly started: number[] = [];
  /** The tasks that have shown progress other than by `ctx.progress`. */
  readonly active = new Set<number>();
  /** The beginnings and ends of waits for data. */
  readonly transfers: boolean[] = [];
  /** What a shared slot has said about taking attempts. */
  readonly takes: boolean[] = [];
  readonly progress: { task: number; percent: number; message: string | undefined }[] = [];
  /** The recorded events, in order. */
  readonly events: string[] = [];
  /** Stands in for the leader's acknowledgement. */
  onFiles = (files: HeldFiles): void => files.remove();
  readonly payloads = new Map<string, Buffer>();
  exit: string | undefined;
  ready = false;
  /** The slot has asked for a drop, because it cannot tell the output of its jobs apart. */
  isMixed = false;
  slot: ProcessSlot;
  readonly #others: OtherSlots | undefined;

  constructor(options: TrialOptions) {
    mkdirSync(join(this.dataDir, "bundles"));
    const bundle = join(this.dataDir, "bundles", "bundle.mjs");
    writeFileSync(bundle, taskPrelude + (options.module ?? ""));
    this.executor = createExecutor({
      dataDir: this.dataDir,
      workerId: "w1",
      bundlePath: () => Promise.resolve(bundle),
      storeResult: (source) => this.#store(source),
      log: silentLog,
      ...options.executor,
    });
    this.#others = options.slots?.(this.executor.support);
    this.job = {
      number: 1,
      id: "0123456789abcdef",
      task: "t",
      code: options.command
        ? { kind: "command", ...options.command }
        : { kind: "function", bundle: "a".repeat(64) },
      needs: { amounts: { cpu: 1000 }, required: {}, preferred: {} },
      timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
      killGraceMs: 200,
      queue: "default",
      createdWall: 0,
      callerId: "",
      featureLevel: 11,
      labels: { shot: "42" },
      attemptsMax: 1,
      finalErrors: ["Hopeless"],
      ...options.job,
    };
    this.slot = this.start();
  }

  start(): ProcessSlot {
    this.exit = undefined;
    this.ready = false;
    this.slot = (this.#others ?? this.executor).start(this.job, 1, {
      onReady: () => (this.ready = true),
      onOutcomes: (items) => {
        for (const item of items) this.#ended(item);
      },
      onDropped: (attempts) => {
        this.dropped.push(...attempts);
        for (const { task } of attempts) this.events.push(`dropped ${task}`);
      },
      onMixedOutput: () => {
        this.isMixed = true;
        this.slot.drop();
      },
      onStarted: ({ task }) => this.started.push(task),
      onProgress: ({ task }, percent, message) => this.progress.push({ task, percent, message }),
      onActive: ({ task }) => this.active.add(task),
      onTransfer: (_given, on) => this.transfers.push(on),
      onOverdue: ({ task }) => this.events.push(`overdue ${task}`),
      onTaking: (isTaking) => this.takes.push(isTaking),
      onExit: (reason) => {
        this.exit = reason;
        this.events.push("exit");
      },
    }) as ProcessSlot;
    return this.slot;
  }

  /** Gives one attempt per input; tasks are numbered in the order given. */
  give(...inputs: unknown[]): void {
    this.slot.give(inputs.map((input) => this.attemptOf(input)));
  }

  /** Gives one job per input, all at once. Tasks are numbered across the jobs. */
  giveJobs(
    inputs: readonly unknown[],
    more: (task: number) => Partial<JobDescriptor> = () => ({}),
  ): void {
    const attempts = inputs.map((input) => {
      const task = this.given.length;
      const job = { ...this.job, number: task + 2, id: idOf(task), ...more(task) };
      return this.attemptOf(input, { job });
    });
    this.slot.give(attempts);
  }

  attemptOf(input: unknown, more: Partial<SlotAttempt> = {}): SlotAttempt {
    const numbers = { task: this.given.length, attempt: 1, fence: 77 };
    const given = { job: this.job, ...numbers, input: Buffer.from(JSON.stringify(input)), ...more };
    return (this.given[given.task] = given);
  }

  cancel(task: number, code: number, graceMs: number): void {
    const given = this.given[task];
    if (given) this.slot.cancel(given, code, graceMs);
  }

  sleep(task: number, on: boolean): void {
    const given = this.given[task];
    if (given) this.slot.sleep(given, on);
  }

  /** Gives one attempt per input and waits until all attempts have ended. */
  async run(...inputs: unknown[]): Promise<TrialEnd[]> {
    const from = this.ends.length;
    this.give(...inputs);
    await this.until(() => this.ends.length - from >= inputs.length);
    return this.ends.slice(from).toSorted((a, b) => a.task - b.task);
  }

  async one(input: unknown = null): Promise<TrialEnd> {
    const [end] = await this.run(input);
    if (!end) throw new Error("no end");
    return end;
  }

  async until(condition: () => boolean): Promise<void> {
    const deadline = performance.now() + waitMs;
    while (!condition()) {
      if (performance.now() > deadline) {
        throw new Error(`timed out; ends ${JSON.stringify(this.ends)}, exit ${this.exit}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  }

  /** The log of a task's first attempt, once it has ended. */
  async output(task: number, stream: "stdout" | "stderr" = "stdout"): Promise<string> {
    const chunks: Uint8Array[] = [];
    await new Promise<void>((resolve) => {
      const { id } = this.given[task]?.job ?? this.job;
      const query = { job: id, task, attempt: 1, stream, from: 0, follow: true };
      this.executor.readLog(query, (part) => {
        chunks.push(part.bytes);
        if (part.end) resolve();
      });
    });
    return withoutHeads(Buffer.concat(chunks));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#others?.close();
    await this.executor.close();
    rmSync(this.dataDir, { recursive: true, force: true });
  }

  #ended(item: SlotOutcome): void {
    if (item.files) this.onFiles(item.files);
    const stored = (item.code & storedBit) !== 0;
    const bytes = stored ? this.payloads.get(decodeStored(item.value).hash) : item.value;
    const reason = endReason(item.code & ~storedBit).name;
    this.ends.push({
      task: item.task,
      attempt: item.attempt,
      reason,
      micros: item.micros,
      logBytes: item.logBytes,
      stored,
      facts: item.facts,
      payloads: item.payloads ?? [],
      value: valueIn(Buffer.from(bytes ?? "")),
    });
    this.events.push(`${reason} ${item.task}`);
  }

  #store(source: ResultSource): Promise<{ hash: string; size: number }> {
    const bytes = "file" in source ? readFileSync(source.file) : Buffer.from(source.bytes);
    const hash = createHash("sha256").update(bytes).digest("hex");
    this.payloads.set(hash, bytes);
    return Promise.resolve({ hash, size: bytes.length });
  }
}

/** The id of the job that `giveJobs` makes for a task. */
export function idOf(task: number): string {
  return String(task).padStart(16, "0");
}

export function withoutHeads(records: Buffer): string {
  let text = "";
  let offset = 0;
  while (offset < records.length) {
    const end = offset + 5 + records.readUInt32BE(offset + 1);
    const isTime = records[offset] === 3;
    if (!isTime) text += records.subarray(offset + 5, end).toString("utf8");
    offset = end;
  }
  return text;
}

/** Whether there is a process that is not a zombie. */
export function isAlive(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false;
  }
}

function valueIn(bytes: Buffer) {
  const unusable = unusableIn(bytes);
  return unusable === undefined ? JSON.parse(bytes.toString("utf8")) : { unusable };
}
