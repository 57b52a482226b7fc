// A shared slot, seen from the worker. Its process runs all attempts that it is given at once
// (../child/slot-sharing.ts). No attempt can be killed alone, so the one remedy is to retire the slot (H3).
//
// - An attempt is reported only when it has settled or the process is dead. So a retry never runs beside it.
// - An attempt that dies with the process is blamed only if no other has ever been in it (H5). One that has ended
//   may have left a timer or a leak behind.

import type { CancelTimer } from "../../../lib/clock.ts";
import { sampleKey } from "../../../protocol/compute/slot-samples.ts";
import { limits } from "../../../protocol/limits.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { endReasons, type TaskError } from "../../../protocol/model.ts";
import type { Slot, SlotAttempt, SlotHandlers, SlotOutcome } from "../executor.ts";
import type { Row } from "../common/rows.ts";
import type { FromSlot, SharedNews, SlotValue } from "../common/wire.ts";
import { cancelVerdict, type SentAttempt, type Verdict } from "./attempt-queue.ts";
import { type ExitCause, exitCause, exitText, forcedCause, sharedExitItem } from "./exit-cause.ts";
import { giveMessage, jobMessage } from "./give-message.ts";
import { LoopWatch } from "./loop-watch.ts";
import { memoryLimitMiB, type WatchedSlot } from "./memory-watch.ts";
import { rowItem } from "./outcome-items.ts";
import { SharedTimeouts } from "./shared-timeouts.ts";
import type { ChildExit } from "./slot-child.ts";
import { SlotProcess, type Stream } from "./slot-process.ts";
import type { SlotSupport } from "./slot-support.ts";

interface Entry extends SentAttempt {
  readonly sentAt: number;
}

const timeoutCodes = [endReasons.runTimeout.code, endReasons.silenceTimeout.code];
const blockedText = "it timed out while its process was blocked";

export class SharedSlot implements Slot {
  readonly id: number;
  readonly #support: SlotSupport;
  readonly #handlers: SlotHandlers;
  readonly #process: SlotProcess<FromSlot | SharedNews>;
  readonly #timeouts: SharedTimeouts;
  readonly #loop: LoopWatch;
  readonly #recycleFrom: number;
  readonly #open = new Map<number, Entry>();
  readonly #entries = new Map<SlotAttempt, Entry>();
  /** The aborted attempts, each with the timer of its grace period. */
  readonly #graces = new Map<SentAttempt, CancelTimer>();
  /** Those of them whose grace period is over. */
  readonly #overdue = new Set<SentAttempt>();
  #items: SlotOutcome[] = [];
  #lastSeq = 0;
  /** The attempts up to the first were reported as started. Those up to the second are next, if they still run. */
  #noticed: [done: number, next: number] = [0, 0];
  /** The process must have started, and its code must be here. */
  #stepsToReady = 2;
  #isTaking = true;
  /** Why the slot retires. */
  #retiring: string | undefined;
  #isBroken = false;
  #isDraining = false;
  #deadline: CancelTimer | undefined;
  #stopTimer: CancelTimer | undefined;
  #killedFor: ExitCause | undefined;
  #watched: WatchedSlot | undefined;

  constructor(job: JobDescriptor, id: number, handlers: SlotHandlers, support: SlotSupport) {
    const { clock } = support;
    this.id = id;
    this.#handlers = handlers;
    this.#support = support;
    this.#recycleFrom = clock.now() + support.recycleAgeMs;
    this.#timeouts = new SharedTimeouts({
      clock,
      open: this.#open,
      onExpired: (entry, verdict) => this.#abort(entry, verdict),
      onHung: ({ reason }) => this.#break(reason),
    });
    this.#loop = new LoopWatch(clock, {
      ping: () => this.#process.child.send({ kind: "ping" }),
      isPaused: () => support.logs.behind,
      onTick: () => this.#onTick(),
    });
    this.#process = new SlotProcess(job, id, support, {
      onMessages: (messages) => this.#onMessages(messages),
      onRaw: (stream, bytes) => this.#print(0, stream, bytes),
      onPrinted: (seq, stream, bytes) => this.#print(seq, stream, bytes),
      onRow: (row) => this.#onRow(row),
      onUncacheable: handlers.onUncacheable,
      onInterrupted: handlers.onInterrupted,
      onCopying: handlers.onCopying,
      onStored: (item) => handlers.onOutcomes([item]),
      onExit: (exit) => void this.#onExit(exit),
      abort: (entry, verdict) => this.#abort(entry, verdict),
      onWaiting: (entry, isWaiting) => this.#timeouts.waiting(entry, "data", isWaiting),
      onStalled: (entry, forMs) => this.#timeouts.stalled(entry, forMs),
    });
    const { pid } = this;
    if (pid === undefined) return;
    this.#process.record(pid);
    support.use.add(pid, sampleKey(job), () => this.#open.size);
    const limitMiB = memoryLimitMiB(job);
    if (limitMiB !== undefined) this.#watchMemory(pid, limitMiB);
    void this.#prepare(job);
  }

  get pid(): number | undefined {
    return this.#process.child.pid;
  }

  get livePid(): number | undefined {
    return this.#process.livePid;
  }

  get owesFollowUps(): boolean {
    return this.#process.followUps.areOwed;
  }

  get isAppStopping(): boolean {
    const { app, isGone } = this.#process;
    return this.#isDraining && this.#stepsToReady === 0 && app !== undefined && !isGone;
  }

  get ownBytes(): number | undefined {
    return this.#process.ownBytes;
  }

  #watchMemory(pid: number, limitMiB: number): void {
    const onExceeded = (usedMiB: number) => {
      const message = `its process used ${usedMiB} MiB, more than its ${limitMiB} MiB (needs.memory)`;
      this.#kill({ reason: endReasons.outOfMemory, message });
    };
    this.#watched = { limitMiB, slot: () => this.#process.child, group: () => pid, onExceeded };
    this.#support.memory.add(this.#watched);
  }

  async #prepare(job: JobDescriptor): Promise<void> {
    const { child, folder } = this.#process;
    try {
      child.send(jobMessage(job, await this.#support.codeOf(job, folder), this.#support));
    } catch (error) {
      const message = `its code could not be fetched: ${(error as Error).message}`;
      return this.#kill({ reason: endReasons.slotDied, message });
    }
    this.#stepToReady();
  }

  #stepToReady(): void {
    if (--this.#stepsToReady === 0 && this.#retiring === undefined) this.#handlers.onReady();
  }

  // ── attempts ───────────────────────────────────────────────────────────────────────────

  /** The inputs are copied before this returns. */
  give(attempts: readonly SlotAttempt[]): void {
    if (this.#retiring !== undefined)
      return queueMicrotask(() => this.#handlers.onDropped(attempts));
    const sentAt = this.#support.clock.now();
    const sent = attempts.map((given) => {
      const entry: Entry = {
        seq: ++this.#lastSeq,
        given,
        job: given.job,
        done: false,
        logBytes: 0,
        verdict: undefined,
        interrupted: false,
        sentAt,
      };
      this.#open.set(entry.seq, entry);
      this.#entries.set(given, entry);
      this.#timeouts.sent(entry);
      return entry;
    });
    if (sent[0]) this.#process.child.send(giveMessage(sent[0], sent));
    this.#loop.start();
  }

  /** All attempts have started, so there is none to give back. */
  drop(): void {
    queueMicrotask(() => this.#handlers.onDropped([]));
  }

  has(job: string, task: number, attempt: number): boolean {
    return [...this.#entries.keys()].some(
      (given) => given.job.id === job && given.task === task && given.attempt === attempt,
    );
  }

  stall(given: SlotAttempt, on: boolean): void {
    this.#process.uploads.stall(given, on);
  }

  sleep(given: SlotAttempt, on: boolean): void {
    const entry = this.#entries.get(given);
    if (entry) this.#timeouts.waiting(entry, "child", on);
  }

  #onMessages(messages: readonly (FromSlot | SharedNews)[]): void {
    for (const message of messages) this.#onMessage(message);
    const { recycleAfter, clock } = this.#support;
    if (this.#lastSeq >= recycleAfter && clock.now() >= this.#recycleFrom) {
      this.#retire("it was recycled");
    }
    this.#flushItems();
    this.#leaveIfDone();
  }

  #onMessage(message: FromSlot | SharedNews): void {
    switch (message.kind) {
      case "ready":
        return this.#stepToReady();
      case "rows":
        return this.#process.readRows(message.bytes);
      case "value":
        return this.#onValue(message);
      case "question":
        return void this.#process.files.answer(this.#open.get(message.seq), message);
      case "followUps":
        return this.#process.followUps.said(message);
      case "read":
        return this.#process.files.read(message.path);
      case "log":
        return this.#process.printed(message);
      case "progress":
        return this.#onProgress(message.seq, message.percent, message.message);
      case "dropped":
        return this.#onDropped(message.seqs);
      case "interrupted":
        return this.#open.forEach((entry) => (entry.interrupted = true));
      case "pong":
        return this.#onResponsive();
      case "preparing":
        return this.#timeouts.preparing(message.name, message.phase);
      case "prepared":
        this.#timeouts.prepared(message.name, message.isReady);
        // The time for which a module or a `setup` has blocked the loop does not count against the attempts.
        return this.#onResponsive();
      case "unfit":
        return this.#retire(message.reason);
      case "leaving":
        if (message.cleansUp) this.#process.stopper.cleansUp();
        return this.#retire(message.reason);
      case "inspector":
        return this.#handlers.onInspector?.(message.isOpen);
      case "broken":
        return this.#onBroken(message.seq, message.error);
      // These concern only slots that run one attempt at a time.
      case "running":
      case "loading":
      case "outputs":
      case "group":
      case "used":
        return;
      default:
        message satisfies never;
    }
  }

  #onRow(row: Row): void {
    const entry = this.#end(row.seq);
    if (!entry) return;
    this.#items.push(rowItem(entry, row));
    this.#process.followUps.ended(entry, row);
    this.#process.files.ended(entry);
  }

  #onValue(message: SlotValue): void {
    const entry = this.#end(message.seq);
    const item = entry && this.#process.store(entry, message);
    if (item) this.#items.push(item);
  }

  #onDropped(seqs: readonly number[]): void {
    const entries = seqs.flatMap((seq) => this.#end(seq) ?? []);
    for (const entry of entries) this.#process.files.ended(entry);
    this.#handlers.onDropped(entries.map(({ given }) => given));
  }

  #onProgress(seq: number, percent: number, text?: string): void {
    const entry = this.#open.get(seq);
    if (!entry) return;
    this.#timeouts.moved(entry);
    this.#handlers.onProgress(entry.given, percent, text);
  }

  #print(seq: number, stream: Stream, bytes: Uint8Array): void {
    const entry = this.#open.get(seq);
    if (entry) {
      this.#timeouts.moved(entry);
      return this.#process.print(entry, stream, bytes);
    }
    if (this.#process.app?.onOutput) return;
    const text = Buffer.from(bytes).toString("utf8").trimEnd();
    this.#support.log.info("output from a shared slot outside any attempt", {
      slot: this.id,
      text,
    });
  }

  #end(seq: number): Entry | undefined {
    const entry = this.#open.get(seq);
    if (!entry) return undefined;
    entry.done = true;
    this.#open.delete(seq);
    this.#entries.delete(entry.given);
    this.#timeouts.ended(entry);
    this.#process.ended(entry);
    if (!entry.verdict) return entry;
    this.#graces.get(entry)?.();
    this.#graces.delete(entry);
    // The others need not hurry once the last attempt that ignored its signal has settled.
    if (this.#overdue.delete(entry) && this.#overdue.size === 0 && !this.#isBroken) {
      this.#deadline?.();
      this.#deadline = undefined;
    }
    return entry;
  }

  #flushItems(): void {
    if (this.#items.length > 0) this.#handlers.onOutcomes(this.#items.splice(0));
  }

  // ── cancels, timeouts, errors and blocks ───────────────────────────────────────────────

  cancel(given: SlotAttempt, code: number, graceMs: number): void {
    const entry = this.#entries.get(given);
    if (!entry) return this.#process.uploads.cancel(given, code);
    const verdict = cancelVerdict(code, graceMs);
    this.#process.stopper.noteCancel(code, graceMs);
    this.#process.stalls.whenDue(entry, verdict, () => this.#abort(entry, verdict));
  }

  /** The first verdict stands, but a later one may shorten the grace period. */
  #abort(entry: SentAttempt, verdict: Verdict): void {
    const { code, reason, graceMs } = verdict;
    if (entry.done || graceMs >= (entry.verdict?.graceMs ?? Infinity)) return;
    if (!entry.verdict)
      this.#process.child.send({ kind: "abort", seq: entry.seq, code, reason, graceMs });
    entry.verdict = { ...(entry.verdict ?? verdict), graceMs };
    if (this.#isBlocked) this.#excuse(entry);
    this.#graces.get(entry)?.();
    const onOverdue = () => {
      this.#overdue.add(entry);
      const { job, task } = entry.given;
      this.#retireSoon(`task ${job.id}/${task} (${job.task}) kept running after it was aborted`);
    };
    this.#graces.set(entry, this.#process.stalls.afterRecording(graceMs, onOverdue, entry));
  }

  #onBroken(seq: number, error: TaskError): void {
    // Without neighbours there is no doubt, even if the error has lost its context.
    const entry = this.#open.get(this.#isAlone ? 1 : seq);
    const { code } = endReasons.error;
    if (entry)
      this.#abort(entry, { code, reason: error.message, error, graceMs: 0, overSuccess: true });
    else this.#support.log.warn("error in a shared slot outside any attempt", { ...error });
    this.#break(error.message);
  }

  get #isAlone(): boolean {
    return this.#lastSeq === 1;
  }

  get #isBlocked(): boolean {
    return this.#loop.silentMs >= limits.blockedMs;
  }

  #onResponsive(): void {
    this.#loop.answered();
    this.#sayTaking();
  }

  #onTick(): boolean {
    const [done, next] = this.#noticed;
    this.#noticed = [next, this.#lastSeq];
    for (let seq = done + 1; seq <= next; seq++) {
      const entry = this.#open.get(seq);
      if (entry) this.#handlers.onStarted(entry.given);
    }
    if (this.#isBlocked) this.#whileBlocked();
    return this.#open.size > 0;
  }

  #whileBlocked(): void {
    for (const entry of this.#graces.keys()) this.#excuse(entry);
    // A module that is slow to load would block every successor too.
    if (this.#timeouts.isPreparing) return;
    this.#sayTaking();
    if (this.#loop.silentMs < limits.retireMs) return;
    const message = `its process was blocked for ${limits.retireMs / 1_000} s. A CPU-bound task that blocks this long cannot use perSlot`;
    this.#kill({ reason: endReasons.crashed, message });
  }

  /** A timeout says nothing about an attempt while a neighbour may be what blocks it (H4). */
  #excuse(entry: SentAttempt): void {
    const { verdict } = entry;
    if (!verdict || this.#isAlone || !timeoutCodes.includes(verdict.code)) return;
    entry.verdict = { ...verdict, code: endReasons.slotDied.code, reason: blockedText };
  }

  // ── retiring ───────────────────────────────────────────────────────────────────────────

  handOver(on: boolean): void {
    this.#isDraining = on;
    this.#process.handOver(on || this.#deadline !== undefined);
    this.#leaveIfDone();
  }

  /** Without `force`, the attempts have `retireMs` to end. */
  stop(force: boolean): void {
    this.#process.isForced ||= force;
    if (force) this.#kill(forcedCause);
    else this.#break("it was stopped");
  }

  stopAfterRecording(): void {
    this.#process.stalls.afterRecording(0, () => {
      this.#process.isForced = true;
      this.#cutShort(forcedCause);
    });
  }

  #break(why: string): void {
    this.#isBroken = true;
    this.#retireSoon(why);
  }

  #retireSoon(why: string): void {
    if (this.#process.isGone) return;
    const message = `its process was replaced, and it did not finish in time. Cause: ${why}`;
    this.#deadline ??= this.#process.stalls.afterRecording(limits.retireMs, () =>
      this.#cutShort({ reason: endReasons.slotDied, message }),
    );
    if (this.#open.size > 0) this.#process.handOver(true);
    this.#retire(why);
    this.#leaveIfDone();
  }

  #retire(why: string): void {
    if (this.#retiring !== undefined) return;
    this.#retiring = why;
    if (this.#open.size > 0)
      this.#support.log.info("retiring a shared slot", { slot: this.id, why });
    this.#sayTaking();
  }

  #sayTaking(): void {
    const isTaking = this.#retiring === undefined && !this.#isBlocked;
    if (isTaking !== this.#isTaking) this.#handlers.onTaking?.((this.#isTaking = isTaking));
  }

  #leaveIfDone(): void {
    const { child, isGone, stalls, stopper } = this.#process;
    if (this.isAppStopping && this.#open.size === 0) this.#retire("its worker is draining");
    if (this.#retiring === undefined || isGone || this.#open.size > this.#overdue.size) return;
    if (this.#open.size === 0) return stopper.stop();
    this.#stopTimer ??= stalls.afterRecording(0, () => stopper.cutShort(() => child.kill()));
  }

  #cutShort(cause: ExitCause): void {
    this.#killedFor ??= cause;
    this.#process.stopper.cutShort(() => this.#kill(cause));
  }

  #kill(cause: ExitCause): void {
    if (this.#process.isGone) return;
    this.#killedFor ??= cause;
    this.#retire(cause.message);
    this.#process.child.kill();
  }

  async #onExit(exit: ChildExit): Promise<void> {
    const { stderr, heapMiB } = this.#process;
    const { clock, memory } = this.#support;
    const why = this.#retiring ?? `its process ${exitText(exit)}`;
    this.#retire(why);
    const loading = this.#timeouts.isLoading;
    const cause = this.#killedFor ?? exitCause({ exit, loading, stderr, heapMiB });
    this.#support.use.remove(this.pid ?? 0, cause.reason === endReasons.outOfMemory);
    for (const entry of this.#open.values()) {
      this.#end(entry.seq);
      const micros = (clock.now() - entry.sentAt) * 1_000;
      this.#items.push(sharedExitItem(entry, cause, { isAlone: this.#isAlone, stderr, micros }));
    }
    this.#flushItems();
    for (const cancel of [this.#deadline, this.#stopTimer]) cancel?.();
    this.#timeouts.stop();
    this.#loop.stop();
    if (this.#watched) memory.remove(this.#watched);
    await this.#process.cleanUp();
    this.#handlers.onExit(this.#stepsToReady > 0 ? this.#process.withStderr(why) : why);
  }
}
