// The `ctx` argument of a task's `run` and `setup`. Every attempt gets one, so costly members such as the
// AbortController are created lazily.

import type { PutSource, SourceOptions } from "../../../files/source.ts";
import type { StoredFile } from "../../../files/stored-file.ts";
import { createLog, type LogFields, type LogLevel } from "../../../lib/log.ts";
import type { Labels } from "../../../protocol/model.ts";
import { SlotGang } from "../gang/gang.ts";
import { abortError, type RunnerAttempt, type Runner } from "./slot-runner.ts";
import type { SlotJob } from "../shared/wire.ts";
import type { TaskDefinition } from "./slot-module.ts";
import { encodeSave } from "./slot-result.ts";
import type { SlotSkein } from "./slot-skein.ts";

const progressMs = 50;

export type SlotTaskLog = Readonly<Record<LogLevel, (message: string, fields?: LogFields) => void>>;

/** A task definition, and what its `setup` has returned. */
export interface Prepared {
  readonly task: TaskDefinition;
  readonly setup: unknown;
}

export class SlotTaskContext {
  /** The job's id. */
  readonly job: string;
  /** The task's number within its job, from 0. */
  readonly task: number;
  readonly attempt: number;
  /** An integer that increases with every attempt. */
  readonly fence: number;
  /** What `setup(ctx)` returned. */
  readonly setup: unknown;
  readonly labels: Labels;
  /** The worker's id. */
  readonly worker: string;
  /** The attempt's W3C trace context, or undefined if the submit had none. */
  readonly traceparent: string | undefined;
  readonly #attempt: RunnerAttempt;
  readonly #runner: Runner;
  readonly #definition: TaskDefinition;
  #controller: AbortController | undefined;
  #alone: SlotGang | undefined;

  constructor(job: SlotJob, attempt: RunnerAttempt, runner: Runner, { setup, task }: Prepared) {
    this.job = job.job;
    this.task = attempt.task;
    this.attempt = attempt.attempt;
    this.fence = attempt.fence;
    this.setup = setup;
    this.labels = job.labels;
    this.worker = job.worker;
    this.traceparent = attempt.trace?.traceparent;
    this.#attempt = attempt;
    this.#runner = runner;
    this.#definition = task;
  }

  /** Aborted when the attempt is cancelled or times out. A grace period follows. */
  get signal(): AbortSignal {
    if (this.#controller) return this.#controller.signal;
    const controller = (this.#controller = new AbortController());
    if (this.#attempt.abort) controller.abort(abortError(this.#attempt.abort));
    else this.#attempt.onAbort = (abort) => controller.abort(abortError(abort));
    return controller.signal;
  }

  get log(): SlotTaskLog {
    return taskLog;
  }

  /** Outside a gang, this is a gang of one. */
  get gang(): SlotGang {
    return this.#attempt.member?.gang ?? (this.#alone ??= new SlotGang());
  }

  get skein(): SlotSkein["skein"] {
    return this.#runner.skeinOf(this.#attempt).skein;
  }

  /** Reports progress from 0 to 100 and resets the idle timeout. */
  progress(percent: number, message?: string): void {
    if (this.#runner.running === this.#attempt) sendProgress(this.#runner, percent, message);
  }

  // These are getters, so that a task can take them out of its context: `run: (input, { put }) => …`.
  get put(): (source: PutSource, options?: SourceOptions) => Promise<StoredFile> {
    return (source, options) => this.#runner.files.put(source, options);
  }

  get save(): (step: number, value: unknown) => Promise<void> {
    return async (step, value) => {
      const json = encodeSave(this.#definition, step, value);
      await this.#runner.skeinOf(this.#attempt).save(step, json);
    };
  }

  get saved(): SlotSkein["saved"] {
    return () => this.#runner.skeinOf(this.#attempt).saved();
  }

  get checkpoint(): SlotTaskContext["save"] {
    return this.save;
  }

  get lastCheckpoint(): SlotSkein["saved"] {
    return this.saved;
  }

  get kept(): (name: string) => Promise<unknown> {
    return (name) => this.#runner.files.kept(name);
  }
}

/** The context of `setup`. Its result outlives the first attempt, so the signal is the slot's. */
export class SlotSetupContext {
  readonly worker: string;
  readonly kept: (name: string) => Promise<unknown>;

  constructor(job: SlotJob, runner: Runner) {
    this.kept = (name) => runner.files.kept(name);
    this.worker = job.worker;
  }

  /** Aborted when the slot stops; it exits a moment later. */
  get signal(): AbortSignal {
    return slotEnd.signal;
  }

  get log(): SlotTaskLog {
    return taskLog;
  }
}

/** Aborted when the slot stops. */
export const slotEnd = new AbortController();

// ── progress: at most one message every 50 ms, and the last one always ─────────────────────

let sentAt = 0;
let sentSeq = 0;
let later: { seq: number; percent: number; message: string | undefined } | undefined;

export function sendProgress(runner: Runner, percent: number, message?: string): void {
  const seq = runner.printing;
  const now = performance.now();
  if (seq !== sentSeq || now - sentAt >= progressMs) {
    sentAt = now;
    sentSeq = seq;
    later = undefined;
    return tell(runner, seq, percent, message);
  }
  if (!later) {
    const timer = setTimeout(() => {
      const last = later;
      later = undefined;
      if (last && last.seq === runner.running?.seq) {
        sentAt = performance.now();
        tell(runner, last.seq, last.percent, last.message);
      }
    }, progressMs);
    timer.unref();
  }
  later = { seq, percent, message };
}

function tell(runner: Runner, seq: number, percent: number, message?: string): void {
  const known = Number.isFinite(percent) ? Math.min(100, Math.max(0, percent)) : 0;
  const text = message === undefined ? {} : { message: String(message).slice(0, 1_000) };
  runner.outbox.send({ kind: "progress", seq, percent: known, ...text });
}

// ── log: lines among the attempt's own output ─────────────────────────────────────────────

const onStdout = createLog({ level: "debug", write: (line) => void process.stdout.write(line) });
const onStderr = createLog({ level: "debug", write: (line) => void process.stderr.write(line) });

export const taskLog: SlotTaskLog = {
  debug: onStdout.debug,
  info: onStdout.info,
  warn: onStderr.warn,
  error: onStderr.error,
};
