// The life of a slot, seen from the worker: start its process, send attempts, receive outcomes, take
// attempts back, stop, and clean up. The other end of the pipe is ../slot-main.ts.
//
// - An attempt is held, sent to the process, or ended. It leaves exactly once, through `onOutcomes` or
//   `onDropped`.
// - When the process dies, the oldest unfinished sent attempt is the one that was running. Attempts run in
//   order, and outcomes arrive within milliseconds (rows.ts).
// - The process has attempts of several jobs at once, unless their output could not be told apart.
// - `onExit` comes after all outcomes and drops, including those whose results were still being stored.

import { namedFilesSchema } from "../../../protocol/compute/facts.ts";
import type { LogEntry } from "../../../protocol/log-record.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import type { Slot, SlotAttempt, SlotHandlers, SlotOutcome } from "../executor.ts";
import { uploadsMax } from "../executor.ts";
import type { Row } from "../common/rows.ts";
import type { FromSlot, SlotCode } from "../common/wire.ts";
import { AttemptQueue, cancelVerdict, type SentAttempt } from "./attempt-queue.ts";
import { AttemptTimers, StartedNotices } from "./attempt-timers.ts";
import { exitItem, exitText, isKilledCommand } from "./exit-cause.ts";
import { memoryLimitMiB } from "./memory-watch.ts";
import { giveMessage, jobMessage } from "./give-message.ts";
import { rowItem, unstartedItem } from "./outcome-items.ts";
import { rescueFolder } from "./rescued-files.ts";
import type { ChildExit } from "./slot-child.ts";
import { SlotKiller } from "./slot-killer.ts";
import { SlotProcess } from "./slot-process.ts";
import type { Stream } from "./slot-services.ts";
import type { TaskTokens, SlotSupport } from "./slot-support.ts";

export class ProcessSlot implements Slot {
  readonly id: number;
  readonly #support: SlotSupport;
  readonly #handlers: SlotHandlers;
  readonly #process: SlotProcess<FromSlot>;
  readonly #killer: SlotKiller;
  readonly #queue = new AttemptQueue();
  readonly #timers: AttemptTimers;
  readonly #started: StartedNotices;
  readonly #recycleFrom: number;
  /** For each unanswered drop, the attempts that were held here. */
  readonly #drops: SlotAttempt[][] = [];
  /** The job of the last `job` message. */
  #job: JobDescriptor;
  /** Raw output cannot be attributed to a job, so a slot that has printed any gets one job at a time. */
  #printsRaw = false;
  #code: SlotCode | undefined;
  /** Only a slot for commands has this. A function asks for its task token when it needs one. */
  #taskTokens: TaskTokens | undefined;
  #ready = false;
  #loading = false;
  /** The reason for a deliberate exit. If it is set, no attempt is blamed. */
  #leaving: string | undefined;
  #stopping = false;
  #isDraining = false;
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
      send: (notice) => this.#process.child.send(notice),
      onExpired: (entry, verdict) => this.#killer.abort(entry, verdict),
    });
    this.#started = new StartedNotices(support.clock, ({ given }) => handlers.onStarted(given));
    this.#process = new SlotProcess(job, id, support, {
      onMessages: (messages) => this.#onMessages(messages),
      onRaw: (stream, bytes) => this.#onRaw(stream, bytes),
      onPrinted: (seq, record) => this.#print(this.#queue.find(seq), record),
      attemptOf: (seq) => this.#queue.find(seq)?.given,
      onRow: (row) => this.#onRow(row),
      onUncacheable: handlers.onUncacheable,
      onInterrupted: handlers.onInterrupted,
      onCopying: handlers.onCopying,
      onTransfer: handlers.onTransfer,
      onStored: (item) => {
        handlers.onOutcomes([item]);
        this.#feed();
      },
      onExit: (exit) => void this.#onExit(exit),
      abort: (entry, verdict) => this.#killer.abort(entry, verdict),
      onWaiting: (entry, isWaiting) => this.#timers.waiting(entry, "data", isWaiting),
      onExtend: (entry, asked) => this.#timers.extend(entry, asked),
      onWoken: (entry) => this.#timers.restart(entry),
      onStalled: (entry, forMs) => this.#timers.stalled(entry, forMs),
    });
    this.#killer = new SlotKiller(this.#process, this.#queue, job, support);
    if (this.pid === undefined) return;
    this.#process.record(this.pid);
    this.#killer.watchMemory(memoryLimitMiB(job), (reason) => (this.#leaving ??= reason));
    void this.#prepare(job);
  }

  get pid(): number | undefined {
    return this.#process.child.pid;
  }

  get livePid(): number | undefined {
    return this.#process.livePid;
  }

  get owesFollowUps(): boolean {
    return this.#process.services.followUps.areOwed;
  }

  get isAppStopping(): boolean {
    return (
      this.#isDraining && this.#ready && this.#process.app !== undefined && !this.#process.isGone
    );
  }

  get ownBytes(): number | undefined {
    return this.#process.ownBytes;
  }

  async #prepare(job: JobDescriptor): Promise<void> {
    try {
      if (job.code.kind === "command") this.#taskTokens = await this.#support.openTaskTokens();
      this.#code = await this.#support.codeOf(job, this.#process.folder);
    } catch (error) {
      this.#leaving ??= `its code could not be fetched: ${(error as Error).message}`;
      this.#killer.kill();
      return;
    }
    this.#process.child.send(jobMessage(job, this.#code, this.#support));
    this.#feed();
  }

  // ── 2. send attempts ───────────────────────────────────────────────────────────────────

  give(attempts: readonly SlotAttempt[]): void {
    if (this.#process.isGone || this.#stopping) {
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
    if (this.#process.isGone || this.#leaving !== undefined) return;
    const { recycleAfter, clock } = this.#support;
    if (this.#queue.endedCount >= recycleAfter && clock.now() >= this.#recycleFrom) this.#recycle();
    if (!this.#stopping) this.#sendNext();
    if (this.isAppStopping && this.#queue.openCount + this.#queue.heldCount === 0)
      this.#stopping = true;
    this.#leaveIfIdle();
  }

  #sendNext(): void {
    if (!this.#ready || !this.#code || this.#process.services.uploads.size >= uploadsMax) return;
    const runsCommands = this.#code.kind === "command";
    const sent = this.#queue.next(runsCommands || this.#printsRaw);
    const [first] = sent;
    if (!first) return;
    // A job with a stdin file does not share slots, so no other command needs to be prepared.
    if (first.job.code.kind === "command" && first.job.id !== this.#job.id) {
      this.#job = first.job;
      this.#process.child.send(jobMessage(first.job, first.job.code, this.#support));
    }
    this.#process.child.send(giveMessage(first, sent, this.#taskTokens));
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
        return this.#process.services.readRows(message.bytes);
      case "value":
      case "outputs":
        return this.#onStored(message);
      case "packing":
        return this.#killer.awaitPacking(this.#queue.find(message.seq));
      case "question":
        return void this.#process.services.files.answer(this.#queue.find(message.seq), message);
      case "followUps":
        return this.#process.services.followUps.said(message);
      case "read":
        return this.#process.services.files.read(message.path);
      case "log":
        return this.#process.services.printed(message);
      case "progress":
        return this.#onProgress(message.seq, message.percent, message.message);
      case "longStep": {
        const entry = this.#queue.find(message.seq);
        return entry && this.#handlers.onLongStep?.(entry.given, message.step);
      }
      case "dropped":
        return this.#onDropped(message.seqs);
      case "group":
        return this.#killer.setCommandGroup(message.pid);
      case "interrupted": {
        const entry = this.#queue.find(message.seq);
        if (entry) entry.interrupted = true;
        return;
      }
      case "named": {
        const entry = this.#queue.find(message.seq);
        // A task can write to its slot's pipe, and the leader would refuse a whole report for one bad record.
        if (entry) entry.named = namedFilesSchema.safeParse(message.named).data;
        return;
      }
      case "used": {
        const entry = this.#queue.find(message.seq);
        if (entry) entry.used = message;
        return;
      }
      case "computing": {
        const entry = this.#queue.find(message.seq);
        return entry && this.#handlers.onActive?.(entry.given, "hasAdvanced");
      }
      case "leaving":
        this.#leaving ??= message.reason;
        return message.cleansUp ? this.#onCleanUp() : undefined;
      case "inspector":
        return this.#handlers.onInspector?.(message.isOpen);
      default:
        message satisfies never;
    }
  }

  #onRow(row: Row): void {
    const entry = this.#end(row.seq, row.micros);
    if (!entry) return;
    if (isKilledCommand(row.code, row.value)) this.#killer.noteKilled(entry);
    this.#items.push(rowItem(entry, row));
    this.#process.services.followUps.ended(entry, row);
    this.#process.services.files.ended(entry);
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

  stall(given: SlotAttempt, on: boolean): void {
    this.#process.services.uploads.stall(given, on);
  }

  sleep(given: SlotAttempt, on: boolean): void {
    const entry = this.#queue.findSent(given);
    if (entry) this.#timers.waiting(entry, "child", on);
  }

  /** Output that bypassed the capture is attributed to the running attempt, or to the last one. */
  #onRaw(stream: Stream, bytes: Uint8Array): void {
    const entry = this.#queue.head ?? this.#queue.last;
    if (entry && !this.#printsRaw) {
      this.#printsRaw = true;
      if (this.#queue.isMixed) this.#handlers.onMixedOutput?.();
    }
    if (entry || this.#process.app) return this.#print(entry, { stream, bytes });
    const text = Buffer.from(bytes).toString("utf8").trimEnd();
    this.#support.log.debug("output from an idle slot", { slot: this.id, text });
  }

  #print(entry: SentAttempt | undefined, record: LogEntry): void {
    if (!entry) return;
    this.#timers.moved();
    this.#handlers.onActive?.(entry.given, "hasPrinted");
    this.#process.services.print(entry, record);
  }

  #onStored(message: Extract<FromSlot, { kind: "value" | "outputs" }>): void {
    const entry = this.#end(message.seq, message.micros);
    const failure = message.kind === "outputs" ? message.failure : undefined;
    if (entry && failure && isKilledCommand(failure.code, failure.error))
      this.#killer.noteKilled(entry);
    const item = entry && this.#process.services.store(entry, message);
    if (item) this.#items.push(item);
  }

  #end(seq: number, micros?: number): SentAttempt | undefined {
    this.#process.child.raw.flush();
    const entry = this.#queue.find(seq);
    if (!entry || !this.#queue.end(entry, micros)) return undefined;
    this.#timers.ended(entry);
    this.#started.ended(entry);
    this.#killer.armKill();
    this.#process.services.ended(entry);
    return entry;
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
    if (this.#process.isGone || (this.#queue.openCount < 2 && this.#drops.length === 0)) {
      return queueMicrotask(() => this.#handlers.onDropped(held));
    }
    this.#drops.push(held);
    this.#process.child.notifyWatchdog({ kind: "withdraw", seq: this.#queue.lastSeq });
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
    if (!entry) return this.#process.services.uploads.cancel(given, code);
    const verdict = cancelVerdict(code, graceMs);
    this.#process.stopper.noteCancel(code, graceMs);
    this.#process.services.stalls.whenDue(entry, verdict, () => this.#killer.abort(entry, verdict));
  }

  // ── 5. stop ────────────────────────────────────────────────────────────────────────────

  handOver(on: boolean): void {
    this.#isDraining = on;
    this.#process.services.handOver(on || this.#stopping);
    if (this.isAppStopping) this.#feed();
  }

  stop(force: boolean): void {
    this.#stopping = true;
    this.#process.services.isForced ||= force;
    // Uploads may be pending, but the process is gone and its pid may have been reused.
    if (this.#process.isGone) return;
    if (force) {
      this.#leaving ??= "it was force-killed";
      this.#killer.kill();
      return;
    }
    if (this.#queue.openCount > 0) this.#process.services.handOver(true);
    this.#leaveIfIdle();
  }

  stopAfterRecording(): void {
    const { services, stopper } = this.#process;
    services.stalls.afterRecording(0, () => {
      this.#process.services.isForced = true;
      stopper.cutShort(() => this.stop(true));
    });
  }

  /** The exit may take as long as the grace period, and other attempts need not wait for it. */
  #onCleanUp(): void {
    const { stopper } = this.#process;
    stopper.cleansUp();
    this.#stopping = true;
    // A process that leaves by itself does so between two attempts.
    const sent = stopper.isCuttingShort ? [] : this.#queue.takeOpen();
    for (const entry of sent) this.#process.services.ended(entry);
    this.#dropSoon([...sent.map(({ given }) => given), ...this.#queue.takeHeld()]);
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
    this.#process.stopper.stop();
  }

  // ── 6. clean up ────────────────────────────────────────────────────────────────────────

  async #onExit(exit: ChildExit): Promise<void> {
    this.#timers.stop();
    this.#started.stop();
    this.#killer.exited();
    const open = this.#queue.takeOpen();
    for (const entry of open) this.#process.services.ended(entry);
    const ran = open[0] && this.#blame(open[0], exit);
    if (ran) this.#items.push(open[0] ? this.#withRescuedFolder(open[0], ran) : ran);
    const unstarted = (ran ? open.slice(1) : open).map(({ given }) => given);
    const dropped = unstarted.concat(...this.#drops.splice(0), this.#queue.takeHeld());
    this.#flushItems();
    if (dropped.length > 0) this.#handlers.onDropped(dropped);
    await this.#process.cleanUp();
    const why = this.#leaving ?? `its process ${exitText(exit)}`;
    this.#handlers.onExit(this.#ready ? why : this.#process.withStderr(why));
  }

  /** A slot that has died could not hand over the files of its command. */
  #withRescuedFolder(entry: SentAttempt, item: SlotOutcome): SlotOutcome {
    const { folder, services } = this.#process;
    if (entry.job.code.kind !== "command" || services.isForced || this.#support.divert) return item;
    // A daemon of the command could change a file between its check and its removal.
    this.#process.killStrays();
    return rescueFolder(entry, item, { ...this.#support, folder });
  }

  #blame(entry: SentAttempt, exit: ChildExit): SlotOutcome | undefined {
    const isExpected = this.#leaving !== undefined || this.#killer.killedFor !== undefined;
    if (exit.signal === "SIGKILL" && !isExpected) this.#killer.noteKilled(entry);
    return exitItem(entry, {
      exit,
      killedForMemory: this.#killer.killedFor !== undefined,
      forced: this.#process.services.isForced || this.#process.stopper.isCuttingShort,
      deliberate: this.#leaving !== undefined,
      loading: this.#loading,
      stderr: this.#process.stderr,
      heapMiB: this.#process.heapMiB,
    });
  }
}
