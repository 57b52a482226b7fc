// A shared slot, seen from the worker. It runs all attempts that it is given at once (../child/slot-sharing.ts). This
// file follows them, times them out and aborts them. Its link knows where they run (slot-link.ts).

import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { TransientMap } from "../../../lib/transient-map.ts";
import { limits } from "../../../protocol/limits.ts";
import type { LogEntry } from "../../../protocol/log-record.ts";
import { endReasons } from "../../../protocol/model.ts";
import {
  isBehindHead,
  type Slot,
  type SlotAttempt,
  type SlotHandlers,
  type SlotOutcome,
} from "../executor.ts";
import type { Row } from "../common/rows.ts";
import { type FromSlot, type SharedNews, type SlotValue, timeoutCodes } from "../common/wire.ts";
import { cancelVerdict, type SentAttempt, type Verdict } from "./attempt-queue.ts";
import { batchesAmong, giveMessage } from "./give-message.ts";
import { LoopWatch } from "./loop-watch.ts";
import { rowItem } from "./outcome-items.ts";
import { SharedTimeouts } from "./shared-timeouts.ts";
import type { LinkedSlot, SlotLink } from "./slot-link.ts";

interface Entry extends SentAttempt {
  readonly sentAt: number;
}

const blockedText = "it timed out while its process was blocked";

export class SharedSlot<Link extends SlotLink> implements Slot {
  readonly id: number;
  readonly link: Link;
  readonly #clock: Clock;
  readonly #handlers: SlotHandlers;
  readonly #timeouts: SharedTimeouts;
  readonly #loop: LoopWatch;
  readonly #open = new TransientMap<number, Entry>();
  readonly #entries = new TransientMap<SlotAttempt, Entry>();
  /** The aborted attempts, each with the timer of its grace period. */
  readonly #graces = new Map<SentAttempt, CancelTimer>();
  #items: SlotOutcome[] = [];
  #lastSeq = 0;
  /** A batch counts once. */
  #givenCount = 0;
  /**
   * Attempts up to `done` have been reported as started. Those up to `next` are reported next, if they are still
   * running.
   */
  #noticed: [done: number, next: number] = [0, 0];
  #isTaking = true;

  constructor(id: number, handlers: SlotHandlers, clock: Clock, open: (slot: LinkedSlot) => Link) {
    this.id = id;
    this.#handlers = handlers;
    this.#clock = clock;
    this.#timeouts = new SharedTimeouts({
      clock,
      open: this.#open,
      send: (notice) => this.link.send(notice),
      onExpired: (entry, verdict) => this.#abort(entry, verdict),
      onHung: ({ reason }) => this.link.hung?.(reason),
    });
    this.#loop = new LoopWatch(clock, {
      ping: () => this.link.send({ kind: "ping" }),
      isPaused: () => this.link.isPaused,
      onTick: () => this.#onTick(),
    });
    this.link = open({
      open: this.#open,
      givenCount: () => this.#givenCount,
      isLoading: () => this.#timeouts.isLoading,
      onReady: handlers.onReady,
      onOverdue: (given, code) => handlers.onOverdue?.(given, code),
      onMessage: (message) => this.#onMessage(message),
      onPrinted: (seq, record) => this.#print(seq, record),
      onRow: (row) => this.#onRow(row),
      onUncacheable: handlers.onUncacheable,
      onInterrupted: handlers.onInterrupted,
      onCopying: handlers.onCopying,
      onTransfer: handlers.onTransfer,
      onStored: (item) => handlers.onOutcomes([item]),
      abort: (entry, verdict) => this.#abort(entry, verdict),
      onWaiting: (entry, isWaiting) => this.#timeouts.waiting(entry, "data", isWaiting),
      onExtend: (entry, asked) => this.#timeouts.extend(entry, asked),
      onWoken: (entry) => this.#timeouts.restart(entry),
      onStalled: (entry, forMs) => this.#timeouts.stalled(entry, forMs),
      giveUp: ({ seq }, itemOf) => {
        const entry = this.#end(seq);
        if (!entry) return;
        const item = itemOf((clock.now() - entry.sentAt) * 1_000);
        this.#items.push(item);
        for (const other of this.#othersOf(entry)) {
          const { given, logBytes } = other;
          this.#end(other.seq);
          this.link.services.files.ended(other);
          this.#items.push({ ...item, task: given.task, attempt: given.attempt, logBytes, given });
        }
      },
      flush: () => this.#flushItems(),
      onRetiring: () => this.#sayTaking(),
      onGone: () => {
        this.#timeouts.stop();
        this.#loop.stop();
      },
      onExit: handlers.onExit,
    });
  }

  get pid(): number | undefined {
    return this.link.pid;
  }

  get ownBytes(): number | undefined {
    return this.link.ownBytes;
  }

  get owesFollowUps(): boolean {
    return this.link.services.followUps.areOwed;
  }

  // ── attempts ───────────────────────────────────────────────────────────────────────────

  /** The inputs are copied before this returns. */
  give(attempts: readonly SlotAttempt[]): void {
    if (this.link.isRetiring) return queueMicrotask(() => this.#handlers.onDropped(attempts));
    const sentAt = this.#clock.now();
    const hasBatch = attempts.some(({ batch }) => batch);
    const all = hasBatch
      ? attempts.flatMap((one) => [one, ...(one.batch?.others ?? [])])
      : attempts;
    this.#givenCount += attempts.length;
    const sent = all.map((given) => {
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
    const passes = this.link.services.files.taskTokensAhead(sent);
    const batches = hasBatch && { batches: batchesAmong(sent) };
    if (sent[0])
      this.link.send(Object.assign(giveMessage(sent[0], sent), passes && { passes }, batches));
    for (const { batch } of hasBatch ? attempts : [])
      for (const [given, code] of batch?.cancelled ?? []) this.discard(given, code);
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
    this.link.services.uploads.stall(given, on);
  }

  sleep(given: SlotAttempt, on: boolean): void {
    const entry = this.#entries.get(given);
    if (entry) this.#timeouts.waiting(entry, "child", on);
  }

  #onMessage(message: FromSlot | SharedNews): void {
    switch (message.kind) {
      case "rows":
        return this.link.services.readRows(message.bytes);
      case "value":
        return this.#onValue(message);
      case "question":
        return void this.link.services.files.answer(this.#open.get(message.seq), message);
      case "followUps":
        return this.link.services.followUps.said(message);
      case "read":
        return this.link.services.files.read(message.path);
      case "log":
        return this.link.services.printed(message);
      case "progress":
        return this.#onProgress(message.seq, message.percent, message.message);
      case "longStep": {
        const entry = this.#open.get(message.seq);
        return entry && this.#handlers.onLongStep?.(entry.given, message.step);
      }
      case "dropped":
        return this.#onDropped(message.seqs);
      case "interrupted":
        for (const entry of this.#open.values()) entry.interrupted = true;
        return;
      case "pong":
        return this.#onResponsive();
      case "preparing":
        return this.#timeouts.preparing(message.name, message.phase);
      case "prepared":
        this.#timeouts.prepared(message.name, message.isReady);
        // The time for which a module or a `setup` has blocked the loop does not count against the attempts.
        return this.#onResponsive();
      case "inspector":
        return this.#handlers.onInspector?.(message.isOpen);
      // These concern the process, and so the link.
      case "ready":
      case "unfit":
      case "leaving":
      case "broken":
        return;
      // These concern only slots that run one attempt at a time.
      case "running":
      case "loading":
      case "outputs":
      case "packing":
      case "group":
      case "named":
      case "used":
      case "computing":
        return;
      default:
        message satisfies never;
    }
  }

  #onRow(row: Row): void {
    const entry = this.#end(row.seq);
    if (!entry) return;
    this.#loop.attemptEnded();
    this.#items.push(rowItem(entry, row));
    this.link.services.followUps.ended(entry, row);
    this.link.services.files.ended(entry);
  }

  #onValue(message: SlotValue): void {
    const entry = this.#end(message.seq);
    const item = entry && this.link.services.store(entry, message);
    if (item) this.#items.push(item);
  }

  #onDropped(seqs: readonly number[]): void {
    const entries = seqs.flatMap((seq) => this.#end(seq) ?? []);
    const others = entries.flatMap((entry) => this.#othersOf(entry));
    for (const { seq } of others) this.#end(seq);
    for (const entry of [...entries, ...others]) this.link.services.files.ended(entry);
    this.#handlers.onDropped(entries.map(({ given }) => given));
  }

  #onProgress(seq: number, percent: number, text?: string): void {
    const entry = this.#open.get(seq);
    if (!entry) return;
    this.#timeouts.moved(entry);
    this.#handlers.onProgress(entry.given, percent, text);
  }

  #print(seq: number, record: LogEntry): void {
    const entry = this.#open.get(seq);
    if (!entry) return;
    this.#timeouts.moved(entry);
    this.#handlers.onActive?.(entry.given, "hasPrinted");
    this.link.services.print(entry, record);
  }

  #end(seq: number): Entry | undefined {
    const entry = this.#open.get(seq);
    if (!entry) return undefined;
    entry.done = true;
    this.#open.delete(seq);
    this.#entries.delete(entry.given);
    this.#timeouts.ended(entry);
    this.link.services.ended(entry);
    if (!entry.verdict) return entry;
    this.#graces.get(entry)?.();
    this.#graces.delete(entry);
    this.link.settled?.(entry);
    return entry;
  }

  /** The unfinished attempts of the batch whose head this is. */
  #othersOf({ given }: SentAttempt): Entry[] {
    if (given.batch?.head !== given) return [];
    return given.batch.others.flatMap((other) => this.#entries.get(other) ?? []);
  }

  #flushItems(): void {
    if (this.#items.length > 0) this.#handlers.onOutcomes(this.#items.splice(0));
  }

  // ── cancels, timeouts and blocks ───────────────────────────────────────────────────────

  cancel(given: SlotAttempt, code: number, graceMs: number): void {
    for (const other of given.batch?.others ?? [])
      if (!this.#entries.has(other)) this.link.services.uploads.cancel(other, code);
    const entry = this.#entries.get(given);
    if (!entry) return this.link.services.uploads.cancel(given, code);
    const verdict = cancelVerdict(code, graceMs);
    this.link.cancelled?.(code, graceMs);
    this.link.services.stalls.whenDue(entry, verdict, () => this.#abort(entry, verdict));
  }

  discard(given: SlotAttempt, code: number): void {
    const entry = this.#entries.get(given);
    if (entry) this.link.send({ kind: "discard", seq: entry.seq, code });
  }

  abandon(given: SlotAttempt): void {
    const entry = this.#entries.get(given);
    if (entry) this.link.abandon?.(entry);
  }

  /** The first verdict stands, but a later one may shorten the grace period. */
  #abort(entry: SentAttempt, verdict: Verdict): void {
    const { code, reason, graceMs } = verdict;
    if (entry.done || isBehindHead(entry.given) || graceMs >= (entry.verdict?.graceMs ?? Infinity))
      return;
    if (!entry.verdict) this.link.send({ kind: "abort", seq: entry.seq, code, reason, graceMs });
    entry.verdict = { ...(entry.verdict ?? verdict), graceMs };
    if (this.#isBlocked) this.#excuse(entry);
    for (const other of this.#othersOf(entry)) other.verdict = entry.verdict;
    this.#graces.get(entry)?.();
    const onOverdue = () => this.link.overdue(entry, entry.verdict ?? verdict);
    const ms = this.link.graceMsOf(verdict);
    this.#graces.set(entry, this.link.services.stalls.afterRecording(ms, onOverdue, entry));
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
    const { silentMs } = this.#loop;
    if (silentMs > 0) this.link.silent(silentMs, this.#timeouts.isPreparing);
    return this.#open.size > 0;
  }

  #whileBlocked(): void {
    for (const entry of this.#graces.keys()) this.#excuse(entry);
    // A module that is slow to load would block every successor too.
    if (!this.#timeouts.isPreparing) this.#sayTaking();
  }

  /** A timeout is not the attempt's fault while another attempt in the slot may be blocking the event loop (H4). */
  #excuse(entry: SentAttempt): void {
    const { verdict } = entry;
    if (!verdict || !this.link.canIsolate || !timeoutCodes.includes(verdict.code)) return;
    entry.verdict = { ...verdict, code: endReasons.slotDied.code, reason: blockedText };
    for (const other of this.#othersOf(entry)) other.verdict = entry.verdict;
  }

  // ── ending ─────────────────────────────────────────────────────────────────────────────

  handOver(on: boolean): void {
    this.link.handOver(on);
  }

  stop(force: boolean): void {
    this.link.stop(force);
  }

  stopAfterRecording(): void {
    this.link.stopAfterRecording?.();
  }

  #sayTaking(): void {
    const isTaking = !this.link.isRetiring && !this.#isBlocked;
    if (isTaking !== this.#isTaking) this.#handlers.onTaking?.((this.#isTaking = isTaking));
  }
}
