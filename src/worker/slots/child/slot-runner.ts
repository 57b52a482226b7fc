// The main loop of a slot. It runs attempts one at a time, in the order given.
//
// - Every attempt leaves as a row, a value, outputs, or in `dropped`.
// - The outcomes of one job are saved before the next job starts, so a crash is never blamed on another job.
// - The loop yields between two jobs, so the promises that one has left behind do not run as the other.
// - Within a job, a synchronous attempt needs no promise, timer, or message of its own.
// - The loop yields at least every 5 ms unless user code blocks it, so drops and cancels are seen between
//   short tasks.

// The global `performance` is a getter, which would be called for every attempt.
import { performance } from "node:perf_hooks";
import { measuredFromMs } from "../../../protocol/compute/advice.ts";
import { endReasons } from "../../../protocol/model.ts";
import { AttemptQueue } from "./attempt-queue.ts";
import { abortRunning, unstartedJson, trackRequest } from "./slot-attempt.ts";
import type { AttemptHost, RunnerAttempt } from "./slot-attempt.ts";
import { processScope } from "./process-scope.ts";
import { SlotFiles } from "./slot-files.ts";
import type { SlotOutbox } from "./slot-outbox.ts";
import { cell, claim, phase, type RowBuffer } from "../common/rows.ts";
import { errorJson } from "../../outcomes/task-errors.ts";
import type {
  SlotAbort,
  SlotGive,
  SlotJob,
  SlotOutputs,
  SlotRound,
  SlotValue,
} from "../common/wire.ts";
import { UseMeter } from "./use-meter.ts";
import { AbandonedFunctions } from "./abandoned-functions.ts";
import { drainSteps } from "./slot-steps.ts";
import { deferredRefusal } from "../common/deferred-refusal.ts";
import { mustDeferHere } from "./outdated-worker.ts";

const turnMs = 5;
/** The minimum interval between memory checks. Tasks cannot allocate much in less time. */
const betweenMs = 20;

/** Runs one attempt and calls one of the runner's `end…` exactly once, now or later. */
export interface AttemptPerformer {
  perform(attempt: RunnerAttempt): void;
}

export interface RunnerOptions {
  /** Wakes the watchdog thread when an attempt starts after an idle period. */
  readonly wake: () => void;
  readonly performerOf: (job: SlotJob, runner: Runner) => AttemptPerformer;
  /** Called periodically between attempts. It may close the runner. */
  readonly between: (runner: Runner) => void;
}

export class Runner implements AttemptHost {
  readonly scope = processScope;
  readonly outbox: SlotOutbox;
  readonly files: SlotFiles = new SlotFiles(this, (...read) => trackRequest(this.running, ...read));
  readonly abandoned = new AbandonedFunctions((message) => this.outbox.send(message));
  isDraining = false;
  readonly #rows: RowBuffer;
  readonly #cells: Int32Array;
  readonly #meter: UseMeter;
  readonly #wake: () => void;
  readonly #performerOf: (job: SlotJob, runner: Runner) => AttemptPerformer;
  readonly #between: (runner: Runner) => void;
  /** The last `job` message. */
  #told: SlotJob | undefined;
  /** The job of the attempt that started last, and what runs it. */
  #job: SlotJob | undefined;
  #performer: AttemptPerformer | undefined;
  /** The id of the job that may start without a handover. */
  #admitted: string | undefined;
  readonly #queue = new AttemptQueue();
  #running: RunnerAttempt | undefined;
  #lastSeq = 0;
  #now = 0;
  #turnEndsAt = 0;
  #betweenAt = 0;
  #looping = false;
  #runScheduled = false;
  #flushScheduled = false;
  #closed = false;
  #runsCommands = false;
  #isSpoiled = false;

  constructor(outbox: SlotOutbox, rows: RowBuffer, options: RunnerOptions) {
    this.outbox = outbox;
    this.#rows = rows;
    this.#cells = rows.cells;
    this.#meter = new UseMeter(rows.cells);
    this.#wake = options.wake;
    this.#performerOf = options.performerOf;
    this.#between = options.between;
  }

  /** The attempt that output is attributed to: the running one, or otherwise the last one. */
  get printing(): number {
    return this.#running?.seq ?? this.#lastSeq;
  }

  get isIdle(): boolean {
    return !this.#running && !this.#queue.first;
  }

  get running(): RunnerAttempt | undefined {
    return this.#running;
  }

  get isInSetup(): boolean {
    return Atomics.load(this.#cells, cell.phase) === phase.setup;
  }

  get runsCommands(): boolean {
    return this.#runsCommands;
  }

  get isSpoiled(): boolean {
    return this.#isSpoiled;
  }

  /**
   * Marks the process for replacement before the next attempt. A module may have cached a rejected promise, or a
   * `setup` may have continued without its data.
   */
  spoil(): void {
    this.#isSpoiled = !this.#runsCommands;
    this.#betweenAt = 0;
  }

  isRunning(attempt: object): boolean {
    return attempt === this.#running;
  }

  within<T>(_attempt: RunnerAttempt, act: () => T): T {
    return act();
  }

  filesOf(): SlotFiles {
    return this.files;
  }

  serve(job: SlotJob): void {
    this.#told = job;
    this.#runsCommands = this.#meter.runsCommands = job.code.kind === "command";
    Atomics.store(this.#cells, cell.measured, this.#runsCommands ? 0 : process.pid);
  }

  give(message: SlotGive): void {
    this.#queue.push(message, this.#told);
    this.#turn();
  }

  setDraining(isDraining: boolean): void {
    this.isDraining = isDraining;
    if (this.#running) drainSteps(this.#running, isDraining);
  }

  abort(message: SlotAbort): void {
    const running = this.#running;
    if (running?.seq === message.seq) return abortRunning(running, message, this.files);
    if (!this.#queue.remove(message.seq)) return;
    this.#sayUnstarted(message, performance.now());
    this.#flushSoon();
  }

  endsUnstarted(attempt: RunnerAttempt): boolean {
    if (!attempt.abort) return false;
    if (this.#running !== attempt) return true;
    attempt.output?.flush();
    const now = performance.now();
    this.#sayUnstarted(attempt.abort, now);
    this.#ended(now, attempt.abort.code);
    return true;
  }

  #sayUnstarted(abort: SlotAbort, now: number): void {
    this.outbox.row(abort.seq, abort.code, 0, unstartedJson(abort), now);
  }

  /** Sets the running attempt's phase. */
  enter(value: number): void {
    Atomics.store(this.#cells, cell.phase, value);
  }

  /** Starts the run phase. Loading and setup do not count as run time. */
  begin(attempt: RunnerAttempt): void {
    this.enter(phase.run);
    attempt.startedAt = performance.now();
    // A command needs no new reading: only its processes are measured, and none has run since the attempt's start.
    if (!this.#runsCommands) this.#meter.read(attempt.startedAt);
  }

  end(attempt: RunnerAttempt, code: number, value: string): void {
    if (code === endReasons.parked.code && mustDeferHere(attempt.job))
      return this.end(attempt, ...deferredRefusal(attempt, value));
    if (this.#running !== attempt) return;
    const now = performance.now();
    this.#beforeOutcome(attempt, now - attempt.startedAt);
    this.outbox.row(attempt.seq, code, (now - attempt.startedAt) * 1_000, value, now);
    this.#ended(now, code, value);
  }

  endWithValue(attempt: RunnerAttempt, result: Pick<SlotValue, "value" | "names">): void {
    if (this.#running !== attempt) return;
    const now = performance.now();
    const micros = (now - attempt.startedAt) * 1_000;
    this.#beforeOutcome(attempt, micros / 1_000);
    this.outbox.send({ kind: "value", seq: attempt.seq, micros, ...result });
    this.#ended(now, endReasons.succeeded.code);
  }

  endWithOutputs(attempt: RunnerAttempt, outputs: Omit<SlotOutputs, "kind" | "seq">): void {
    if (this.#running !== attempt) return;
    this.#beforeOutcome(attempt, outputs.micros / 1_000);
    this.outbox.send({ kind: "outputs", seq: attempt.seq, ...outputs });
    const { code = endReasons.succeeded.code, error } = outputs.failure ?? {};
    this.#ended(performance.now(), code, error);
  }

  #beforeOutcome({ seq, output }: RunnerAttempt, runMs: number): void {
    output?.flush();
    if (runMs >= measuredFromMs) this.outbox.send(this.#meter.ended(seq, runMs));
  }

  /** Stops starting attempts. The worker drops the remaining ones after this process exits. */
  close(): void {
    this.#closed = true;
  }

  #ended(now: number, code: number, value?: string): void {
    this.#running?.trace?.end(code, value);
    this.#running?.leaveDirectory?.();
    this.#running?.member?.close?.();
    this.#running?.skein?.end();
    this.#lastSeq = this.#running?.seq ?? 0;
    this.#running = undefined;
    this.#now = now;
    if (this.#looping) return;
    // The attempt ended in a promise callback. A long chain of those must not starve the event loop.
    if (now < this.#turnEndsAt) this.#runQueued();
    else this.#runSoon();
  }

  #turn(): void {
    this.#now = performance.now();
    this.#turnEndsAt = this.#now + turnMs;
    if (!this.#runScheduled) this.#runQueued();
  }

  #runQueued(): void {
    if (this.#looping || this.#running || this.#closed) return;
    this.#looping = true;
    while (this.#running === undefined) {
      if (this.#now >= this.#betweenAt && this.#lastSeq > 0) this.#pause();
      if (this.#closed) break;
      const attempt = this.#queue.first;
      if (!attempt) break;
      if (attempt.job.job !== (this.#admitted ??= attempt.job.job)) {
        this.#handOver(attempt.job.job);
        break;
      }
      if (this.outbox.holdsOutput) {
        this.#runOnceWritten();
        break;
      }
      if (this.#now >= this.#turnEndsAt) {
        this.#runSoon();
        break;
      }
      this.#queue.shift();
      if (claim(this.#cells, attempt.seq) > 0) this.#start(attempt);
    }
    this.#looping = false;
    this.#rest();
  }

  #pause(): void {
    // Flush first so that the check does not delay any outcome.
    this.outbox.flush();
    this.#between(this);
    this.#now = performance.now();
    this.#betweenAt = this.#now + betweenMs;
  }

  /** Lets the previous job's pending callbacks run, and gets its outcomes out of this process. */
  #handOver(job: string): void {
    this.#admitted = job;
    this.outbox.save();
    if (this.outbox.backlog > 0) this.#runOnceWritten();
    else this.#runSoon();
  }

  /** The next task may block this thread or crash it, while an outcome waits for room in the pipe. */
  #runOnceWritten(): void {
    Atomics.store(this.#cells, cell.seq, 0);
    this.#runSoon((go) => this.outbox.onceWritten(go));
  }

  #start(attempt: RunnerAttempt): void {
    if (attempt.job !== this.#job) {
      this.#job = attempt.job;
      this.#performer = this.#performerOf(attempt.job, this);
    }
    this.#running = attempt;
    attempt.startedAt = this.#now;
    if (this.#now >= this.#meter.staleAt) this.#meter.read(this.#now);
    // The previous attempt may have ended during setup. Only this thread writes the cell, so a plain read is enough.
    if (this.#cells[cell.phase] !== phase.run) this.enter(phase.run);
    if (this.#rows.watch(attempt.seq)) this.#wake();
    if (attempt.round) void this.#startMember(attempt, attempt.round);
    else this.#performer?.perform(attempt);
  }

  /** The port opens first, so that the other members reach it however long loading and setup take. */
  async #startMember(attempt: RunnerAttempt, round: SlotRound): Promise<void> {
    const { joinRound } = await import("../gang/member.ts");
    const identity = { job: attempt.job.job, task: attempt.task, attempt: attempt.attempt };
    const joined = await joinRound(round, identity, this.#runsCommands ? "command" : "function");
    if (joined.kind === "joined") attempt.member = joined.member;
    if (this.endsUnstarted(attempt)) return;
    if (joined.kind === "joined") this.#performer?.perform(attempt);
    else this.end(attempt, joined.reason.code, errorJson(joined.error));
  }

  /** Flushes rows so that they do not wait for a slow attempt or for more work. */
  #rest(): void {
    if (this.#running) this.#flushSoon();
    else if (!this.#queue.first) {
      Atomics.store(this.#cells, cell.seq, 0);
      this.outbox.flush();
    }
  }

  #runSoon(schedule: (go: () => void) => unknown = setImmediate): void {
    if (this.#runScheduled) return;
    this.#runScheduled = true;
    schedule(() => {
      this.#runScheduled = false;
      this.#turn();
    });
  }

  #flushSoon(): void {
    if (this.#flushScheduled || !this.outbox.waiting) return;
    this.#flushScheduled = true;
    setImmediate(() => {
      this.#flushScheduled = false;
      // If the loop is about to continue, the rows share a message with those of the next job.
      if (!this.#runScheduled) this.outbox.flush();
    });
  }
}
