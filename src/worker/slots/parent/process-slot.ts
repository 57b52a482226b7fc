// The life of a slot, seen from the worker: start its process, send attempts, receive outcomes, take
// attempts back, stop, and clean up. The other end of the pipe is ../slot-main.ts.
//
// - An attempt is held, sent to the process, or ended. It leaves exactly once, through `onOutcomes` or
//   `onDropped`.
// - When the process dies, the oldest unfinished sent attempt is the one that was running. Attempts run in
//   order, and outcomes arrive within milliseconds (rows.ts).
// - The process has attempts of several jobs at once, unless their output could not be told apart.
// - `onExit` comes after all outcomes and drops, including those whose results were still being stored.

import { randomBytes } from "node:crypto";
import { mayHaveChildren } from "../../../lib/proc.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import type { Slot, SlotAttempt, SlotHandlers, SlotOutcome } from "../executor.ts";
import { OutputTail } from "../shared/command-output.ts";
import { killStraysGently } from "../shared/process-tree.ts";
import { shortFolder } from "../shared/short-folder.ts";
import { decodeRows, printCode } from "../shared/rows.ts";
import type { FromSlot, SlotCode } from "../shared/wire.ts";
import { AttemptQueue, cancelVerdict, type SentAttempt, interrupted } from "./attempt-queue.ts";
import { AttemptTimers, StartedNotices } from "./attempt-timers.ts";
import { exitItem, exitText } from "./exit-cause.ts";
import { memoryLimitMiB, usageOf } from "./memory-watch.ts";
import { FileAnswers } from "./file-answers.ts";
import { giveMessage, jobMessage } from "./give-message.ts";
import { removeResult, rowItem, unstartedItem, verdictItem } from "./outcome-items.ts";
import { ResultUploads } from "./result-uploads.ts";
import { sandboxCommand } from "./sandbox.ts";
import { takeSavedRows, withRowsFile } from "./saved-rows.ts";
import { type ChildExit, SlotChild } from "./slot-child.ts";
import { makeSlotFolder, recordGroup, removeFiles } from "./slot-folder.ts";
import { SlotKiller } from "./slot-killer.ts";
import type { Passes, SlotSupport } from "./slot-support.ts";

const stopMs = 5_000;
/** The limit on results waiting for upload. More could fill the disk while no master takes them. */
const uploadsMax = 4;
const stderrBytes = 16 * 1_024;

export class ProcessSlot implements Slot {
  readonly id: number;
  readonly #support: SlotSupport;
  readonly #handlers: SlotHandlers;
  readonly #folder: string;
  readonly #cookie = randomBytes(8).toString("hex");
  readonly #child: SlotChild;
  readonly #killer: SlotKiller;
  readonly #queue = new AttemptQueue();
  readonly #timers: AttemptTimers;
  readonly #started: StartedNotices;
  readonly #stderr = new OutputTail(stderrBytes);
  readonly #uploads: ResultUploads;
  readonly #files: FileAnswers;
  readonly #heapMiB: number | undefined;
  readonly #recycleFrom: number;
  readonly #rowsFd: number;
  /** For each unanswered drop, the attempts that were held here. */
  readonly #drops: SlotAttempt[][] = [];
  /** The job of the last `job` message. */
  #job: JobDescriptor;
  /** Raw output does not say whose it is. A slot that has printed any gets one job at a time. */
  #printsRaw = false;
  #printedRows = 0;
  #code: SlotCode | undefined;
  /** Only a slot for commands has this. A function asks for its pass when it needs one. */
  #passes: Passes | undefined;
  #ready = false;
  #loading = false;
  /** The reason for a deliberate exit. If it is set, no attempt is blamed. */
  #leaving: string | undefined;
  #stopping = false;
  #forced = false;
  #gone = false;
  #items: SlotOutcome[] = [];

  // ── 1. start ───────────────────────────────────────────────────────────────────────────

  constructor(job: JobDescriptor, id: number, handlers: SlotHandlers, support: SlotSupport) {
    this.id = id;
    this.#job = job;
    this.#handlers = handlers;
    this.#support = support;
    this.#recycleFrom = support.clock.now() + support.recycleAgeMs;
    this.#timers = new AttemptTimers({
      clock: support.clock,
      onExpired: (entry, verdict) => this.#killer.abort(entry, verdict),
    });
    this.#started = new StartedNotices(support.clock, ({ given }) => handlers.onStarted(given));
    this.#folder = makeSlotFolder(support.dataDir, id, this.#cookie);
    this.#files = new FileAnswers(this.#folder, support, {
      send: (answer) => this.#child.send(answer),
      abort: (entry, verdict) => this.#killer.abort(entry, verdict),
      onWaiting: (entry, isWaiting) => this.#timers.waiting(entry, "data", isWaiting),
    });
    this.#uploads = new ResultUploads(support, {
      folder: this.#folder,
      files: this.#files,
      isForced: () => this.#forced,
      onCopying: handlers.onCopying,
      onDone: (item) => {
        handlers.onOutcomes([item]);
        this.#feed();
      },
    });
    const memoryMiB = memoryLimitMiB(job);
    this.#heapMiB = job.code.kind === "function" ? memoryMiB : undefined;
    [this.#child, this.#rowsFd] = withRowsFile(this.#folder, (fd) => this.#spawn(fd));
    this.#killer = new SlotKiller(this.#child, this.#queue, job, support);
    if (this.pid === undefined) return;
    this.#record(this.pid);
    if (memoryMiB !== undefined) {
      this.#killer.watchMemory(memoryMiB, (reason) => (this.#leaving ??= reason));
    }
    void this.#prepare(job);
  }

  #spawn(rowsFd: number): SlotChild {
    const { pipes, sandbox, dataDir } = this.#support;
    return new SlotChild(
      {
        folder: this.#folder,
        cookie: this.#cookie,
        heapMiB: this.#heapMiB,
        pipes,
        rowsFd,
        sandbox: sandbox && sandboxCommand(sandbox, dataDir, this.#folder),
      },
      {
        onMessages: (messages) => this.#onMessages(messages),
        onRaw: (stream, bytes) => this.#onRaw(stream, bytes),
        onExit: (exit) => void this.#onExit(exit),
      },
    );
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Undefined once the process has exited, because its pid may be reused. */
  get livePid(): number | undefined {
    return this.#gone ? undefined : this.pid;
  }

  get ownBytes(): number | undefined {
    const pid = this.livePid;
    // The memory may be in a child: a browser that `setup` started, or the slot itself inside a sandbox.
    return pid === undefined || mayHaveChildren(pid) ? undefined : usageOf(pid)?.own;
  }

  /** A slot that the next worker could not find must not run. */
  #record(pid: number): void {
    try {
      recordGroup(this.#folder, pid, this.#cookie);
    } catch (error) {
      this.#leaving = "it could not be recorded";
      this.#killer.kill();
      throw error;
    }
  }

  async #prepare(job: JobDescriptor): Promise<void> {
    try {
      if (job.code.kind === "command") this.#passes = await this.#support.openPasses();
      this.#code = await this.#support.codeOf(job, this.#folder);
    } catch (error) {
      this.#leaving ??= `its code could not be fetched: ${(error as Error).message}`;
      this.#killer.kill();
      return;
    }
    this.#child.send(jobMessage(job, this.#code, this.#support.workerId));
    this.#feed();
  }

  // ── 2. send attempts ───────────────────────────────────────────────────────────────────

  give(attempts: readonly SlotAttempt[]): void {
    if (this.#gone || this.#stopping) {
      this.#dropSoon(attempts);
      return;
    }
    this.#queue.give(attempts);
    this.#feed();
  }

  /** Whether the slot has this attempt, started or not. */
  has(job: string, task: number, attempt: number): boolean {
    return this.#queue.has(job, task, attempt);
  }

  #feed(): void {
    if (this.#gone || this.#leaving !== undefined) return;
    const { recycleAfter, clock } = this.#support;
    if (this.#queue.endedCount >= recycleAfter && clock.now() >= this.#recycleFrom) this.#recycle();
    if (!this.#stopping) this.#sendNext();
    this.#leaveIfIdle();
  }

  #sendNext(): void {
    if (!this.#ready || !this.#code || this.#uploads.size >= uploadsMax) return;
    const runsCommands = this.#code.kind === "command";
    const sent = this.#queue.next(runsCommands || this.#printsRaw);
    const [first] = sent;
    if (!first) return;
    // A job with a stdin file does not share slots, so no other command needs to be prepared.
    if (first.job.code.kind === "command" && first.job.id !== this.#job.id) {
      this.#job = first.job;
      this.#child.send(jobMessage(first.job, first.job.code, this.#support.workerId));
    }
    this.#child.send(giveMessage(first, sent, this.#passes));
  }

  // ── 3. receive output and outcomes ─────────────────────────────────────────────────────

  #onMessages(messages: readonly FromSlot[]): void {
    for (const message of messages) this.#onMessage(message);
    this.#flushItems();
    this.#feed();
  }

  #onMessage(message: FromSlot): void {
    switch (message.kind) {
      case "ready":
        this.#ready = true;
        return this.#handlers.onReady();
      case "loading":
        this.#loading = message.on;
        return;
      case "running":
        return this.#onRunning(message.seq, message.phase, message.forMs);
      case "rows":
        return this.#onRows(message.bytes);
      case "value":
      case "outputs":
        return this.#onStored(message);
      case "question":
        return void this.#files.answer(this.#queue.find(message.seq), message);
      case "read":
        return this.#files.read(message.path);
      case "log":
        return this.#print(this.#queue.find(message.seq), message.stream, message.bytes);
      case "progress":
        return this.#onProgress(message.seq, message.percent, message.message);
      case "dropped":
        return this.#onDropped(message.seqs);
      case "group":
        return this.#killer.setCommandGroup(message.pid);
      case "interrupted": {
        const entry = this.#queue.find(message.seq);
        if (entry) entry.interrupted = true;
        return;
      }
      case "leaving":
        this.#leaving ??= message.reason;
        return;
      default:
        message satisfies never;
    }
  }

  /** A row may come twice: from the main thread, the watchdog or the file. */
  #onRows(bytes: Uint8Array): void {
    for (const row of decodeRows(bytes)) {
      if (row.code >= printCode.stdout) {
        if (row.micros !== this.#printedRows + 1) continue;
        this.#printedRows++;
        const stream = row.code === printCode.stdout ? "stdout" : "stderr";
        this.#print(this.#queue.find(row.seq), stream, row.value);
        continue;
      }
      const entry = this.#end(row.seq, row.micros);
      if (!entry) continue;
      this.#items.push(rowItem(entry, row));
      this.#files.ended(entry);
    }
  }

  #onRunning(seq: number, phase: number, forMs: number): void {
    const entry = this.#queue.find(seq);
    if (!entry || entry.done) return;
    this.#timers.running(entry, phase, forMs);
    this.#started.running(entry);
  }

  #onProgress(seq: number, percent: number, text?: string): void {
    const entry = this.#queue.find(seq);
    if (!entry || entry.done) return;
    this.#timers.moved();
    this.#handlers.onProgress(entry.given, percent, text);
  }

  sleep(given: SlotAttempt, on: boolean): void {
    const entry = this.#queue.findSent(given);
    if (entry) this.#timers.waiting(entry, "child", on);
  }

  /** Output that bypassed the capture is attributed to the running attempt, or to the last one. */
  #onRaw(stream: "stdout" | "stderr", bytes: Uint8Array): void {
    if (stream === "stderr") this.#stderr.push(bytes);
    const entry = this.#queue.head ?? this.#queue.last;
    this.#printsRaw ||= entry !== undefined;
    if (entry) return this.#print(entry, stream, bytes);
    const text = Buffer.from(bytes).toString("utf8").trimEnd();
    this.#support.log.debug("a slot printed before it had work", { slot: this.id, text });
  }

  #print(entry: SentAttempt | undefined, stream: "stdout" | "stderr", bytes: Uint8Array): void {
    if (!entry) return;
    this.#timers.moved();
    if (bytes.length === 0) return;
    const { job, given } = entry;
    const logs = this.#support.logs;
    entry.log ??= logs.of({ job: job.id, task: given.task, attempt: given.attempt });
    entry.logBytes += logs.print(entry.log, { stream, bytes });
    if (entry.done) logs.ended(job.id, given.task, given.attempt);
    if (!logs.behind) return;
    this.#child.pause();
    logs.onceCaughtUp(() => this.#child.resume());
  }

  #onStored(message: Extract<FromSlot, { kind: "value" | "outputs" }>): void {
    const entry = this.#end(message.seq, message.micros);
    if (!entry) return;
    const { verdict } = entry;
    if (verdict?.overSuccess) {
      this.#items.push(verdictItem(entry, verdict, message.micros));
      void removeResult(message, this.#folder);
      this.#files.ended(entry);
      return;
    }
    this.#uploads.begin(entry, message);
  }

  #end(seq: number, micros?: number): SentAttempt | undefined {
    const entry = this.#queue.find(seq);
    if (!entry || !this.#queue.end(entry, micros)) return undefined;
    this.#timers.ended(entry);
    this.#started.ended(entry);
    this.#support.logs.ended(entry.job.id, entry.given.task, entry.given.attempt);
    this.#killer.armKill();
    this.#excuse(entry);
    return entry;
  }

  /** An attempt hit by the signal that also drains the worker is not at fault. */
  #excuse(entry: SentAttempt): void {
    if (entry.interrupted && this.#support.isLeaving()) entry.verdict ??= interrupted;
  }

  #flushItems(): void {
    if (this.#items.length === 0) return;
    const items = this.#items;
    this.#items = [];
    this.#handlers.onOutcomes(items);
  }

  // ── 4. take attempts back ──────────────────────────────────────────────────────────────

  drop(): void {
    const held = this.#queue.takeHeld();
    if (this.#gone || (this.#queue.openCount < 2 && this.#drops.length === 0)) {
      return queueMicrotask(() => this.#handlers.onDropped(held));
    }
    this.#drops.push(held);
    this.#child.tellWatchdog({ kind: "withdraw", seq: this.#queue.lastSeq });
  }

  #onDropped(seqs: readonly number[]): void {
    const dropped: SlotAttempt[] = [];
    for (const seq of seqs) {
      const entry = this.#queue.find(seq);
      if (entry && this.#queue.end(entry)) dropped.push(entry.given);
    }
    this.#killer.armKill();
    this.#flushItems();
    this.#handlers.onDropped(dropped.concat(this.#drops.shift() ?? []));
  }

  #dropSoon(attempts: readonly SlotAttempt[]): void {
    if (attempts.length === 0) return;
    queueMicrotask(() => this.#handlers.onDropped(attempts));
  }

  cancel(given: SlotAttempt, code: number, graceMs: number): void {
    if (this.#queue.takeOne(given)) {
      return queueMicrotask(() => this.#handlers.onOutcomes([unstartedItem(given, code)]));
    }
    const entry = this.#queue.findSent(given);
    if (entry) this.#killer.abort(entry, cancelVerdict(code, graceMs));
    else this.#uploads.cancel(given, code);
  }

  // ── 5. stop ────────────────────────────────────────────────────────────────────────────

  stop(force: boolean): void {
    this.#stopping = true;
    this.#forced ||= force;
    // Uploads may be pending, but the process is gone and its pid may have been reused.
    if (this.#gone) return;
    if (force) {
      this.#leaving ??= "it was stopped by force";
      this.#killer.kill();
    } else this.#leaveIfIdle();
  }

  /** Retires the slot. Held attempts are dropped, sent attempts finish, and then the process exits. */
  #recycle(): void {
    this.#stopping = true;
    this.#dropSoon(this.#queue.takeHeld());
  }

  #leaveIfIdle(): void {
    if (!this.#stopping || this.#leaving !== undefined) return;
    if (this.#queue.openCount > 0) return;
    if (this.#queue.heldCount > 0) return this.#sendNext();
    this.#leaving = "it was stopped";
    this.#child.send({ kind: "stop" });
    this.#killer.killAfter(stopMs);
  }

  // ── 6. clean up ────────────────────────────────────────────────────────────────────────

  async #onExit(exit: ChildExit): Promise<void> {
    this.#gone = true;
    this.#onRows(takeSavedRows(this.#rowsFd));
    this.#timers.stop();
    this.#started.stop();
    this.#killer.exited();
    const open = this.#queue.takeOpen();
    const ran = open[0] && this.#blame(open[0], exit);
    if (ran) this.#items.push(ran);
    const unstarted = (ran ? open.slice(1) : open).map(({ given }) => given);
    const dropped = unstarted.concat(...this.#drops.splice(0), this.#queue.takeHeld());
    this.#flushItems();
    if (dropped.length > 0) this.#handlers.onDropped(dropped);
    for (const { job, given } of open) {
      this.#support.logs.ended(job.id, given.task, given.attempt);
    }
    await Promise.all([killStraysGently(this.#cookie), this.#uploads.settled()]);
    this.#files.close();
    await removeFiles(shortFolder(this.#cookie), this.#support.log);
    await removeFiles(this.#folder, this.#support.log);
    const stderr = this.#stderr.toString().trim().slice(-500);
    const why = this.#leaving ?? `its process ${exitText(exit)}`;
    this.#handlers.onExit(this.#ready || stderr === "" ? why : `${why}: ${stderr}`);
  }

  #blame(entry: SentAttempt, exit: ChildExit): SlotOutcome | undefined {
    this.#excuse(entry);
    return exitItem(entry, {
      exit,
      killedForMemory: this.#killer.killedFor !== undefined,
      forced: this.#forced,
      deliberate: this.#leaving !== undefined,
      loading: this.#loading,
      stderr: this.#stderr.toString(),
      heapMiB: this.#heapMiB,
    });
  }
}
