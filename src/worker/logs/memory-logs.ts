// The logs of a worker that has no disk. It keeps the newest output of all attempts as pieces (protocol/log-push.ts),
// pushes them to the masters, and serves readers from them.
//
// No attempt ever waits for its log. If the masters cannot keep up, the oldest pieces are dropped, and the masters
// report the gap to their readers. A few large emitted values fill the buffer faster than any push empties it, so
// values that have not been pushed yet may take more memory.

import { crc32 } from "node:zlib";
import { delay } from "../../lib/abort.ts";
import { backoffMs } from "../../lib/backoff.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import { cutRecords, encodePieces, pieceBytes, pieceBytesMax } from "../../protocol/log-push.ts";
import { pieceFlags, contextFlags, type UnsealedPiece } from "../../protocol/log-push.ts";
import type { LogEntry } from "../../protocol/log-record.ts";
import { AttemptLog } from "./attempt-log.ts";
import { type AttemptAddress, keyOf } from "./log-address.ts";
import { type LogPush, pushCopies, pushRetry } from "./log-push.ts";
import type { LogFilePart, LogQuery } from "./log-reader.ts";

export interface MemoryLogsOptions {
  readonly workerId: string;
  readonly clock: Clock;
  readonly log: Log;
  /** Addresses of masters with an open session, the leader first. */
  readonly masters: () => readonly string[];
  readonly push: Pick<LogPush, "push">;
  /** Whether the attempt is on this worker and has not ended. */
  readonly isHeld: (address: AttemptAddress) => boolean;
}

interface KeptPiece extends UnsealedPiece {
  readonly mayHaveValues: boolean;
}

type OnPart = (part: LogFilePart) => void | Promise<void>;

/** What a piece takes in memory beyond its bytes. */
const overheadBytes = 256;
/** Each poll by a follower creates a piece, so output is collected for this long after the previous piece. */
const gatherMs = 10;
/** Followers also poll, because they are not notified when an attempt ends without a log. */
const pollAgainMs = 100;
const notKept = "its worker keeps only the newest output in memory";

export class MemoryLogs {
  readonly #o: MemoryLogsOptions;
  readonly #open = new Map<string, AttemptLog>();
  /** The logs with output that is in no piece yet. */
  #unsealed = new Set<AttemptLog>();
  /** The readers that wait for more output, by the key of their log. */
  readonly #followers = new Map<string, Set<() => void>>();
  /** The oldest comes first. */
  readonly #pieces: KeptPiece[] = [];
  #bytes = 0;
  /** Both count pieces since the start. */
  #dropped = 0;
  #pushed = 0;
  #tries = 0;
  #isPushScheduled = false;
  #pushing: Promise<number> | undefined;

  constructor(options: MemoryLogsOptions) {
    this.#o = options;
  }

  // ── for the slot ───────────────────────────────────────────────────────────────────────

  of(address: AttemptAddress): AttemptLog {
    const log = new AttemptLog(address, keyOf(address));
    this.#open.set(log.key, log);
    return log;
  }

  /** Returns how many bytes were kept. */
  print(log: AttemptLog, record: LogEntry): number {
    if (!log.takes(record)) return 0;
    const kept = log.add(record, this.#o.clock.wall(), limits.logBytesMax);
    if (log.pendingBytes >= limits.logShortBytesMax) this.#seal(log);
    else this.#unsealed.add(log);
    this.#pushAfter(limits.logPushMs);
    this.#notify(log.key);
    return kept;
  }

  ended(job: string, task: number, attempt: number): void {
    const log = this.#open.size > 0 ? this.#open.get(keyOf({ job, task, attempt })) : undefined;
    if (!log) return;
    this.#open.delete(log.key);
    log.hasEnded = true;
    this.#seal(log);
    this.#pushAfter(limits.logPushMs);
    this.#notify(log.key);
  }

  #seal(log: AttemptLog): void {
    this.#unsealed.delete(log);
    let rest: Uint8Array = log.take();
    do {
      const { length, at, after } = cutRecords(rest, pieceBytesMax, log.context);
      // A view would keep a much larger buffer alive.
      const bytes = new Uint8Array(rest.subarray(0, length));
      rest = rest.subarray(length);
      const ends = log.hasEnded && rest.length === 0 ? pieceFlags.ends : 0;
      const flags = contextFlags(log.context) | ends;
      this.#pieces.push({
        ...log.address,
        flags,
        from: log.written,
        at,
        bytes,
        mayHaveValues: log.hasEmitted,
      });
      this.#bytes += overheadBytes + length;
      log.written += length;
      log.context = after;
    } while (rest.length > 0);
    this.#dropOldest();
  }

  /** Drops an eighth more than necessary, because removing from the front of the array moves all other pieces. */
  #dropOldest(): void {
    const before = this.#bytes;
    if (before <= limits.hostedLogBytesMax) return;
    let count = 0;
    for (const { bytes, mayHaveValues } of this.#pieces) {
      const isAwaited = mayHaveValues && this.#dropped + count >= this.#pushed;
      const bytesMax = isAwaited ? limits.hostedUnpushedBytesMax : limits.hostedLogBytesMax;
      if (before <= bytesMax || this.#bytes <= (bytesMax * 7) / 8) break;
      this.#bytes -= overheadBytes + bytes.length;
      count++;
    }
    this.#pieces.splice(0, count);
    this.#dropped += count;
  }

  // ── pushing ────────────────────────────────────────────────────────────────────────────

  get #isPushed(): boolean {
    return this.#unsealed.size === 0 && this.#pushed >= this.#dropped + this.#pieces.length;
  }

  #pushAfter(ms: number): void {
    if (this.#isPushScheduled) return;
    this.#isPushScheduled = true;
    this.#o.clock.after(ms, () => {
      void this.#push(this.#o.masters()).then((waitMs) => {
        this.#isPushScheduled = false;
        if (!this.#isPushed) this.#pushAfter(waitMs);
      });
    });
  }

  /** Pushes what is left for up to `ms`. `masters` may already have closed their sessions. */
  async flush(masters: readonly string[], ms: number): Promise<void> {
    if (this.#isPushed || masters.length === 0) return;
    const over = new AbortController();
    const pushAll = async () => {
      while (!this.#isPushed && !over.signal.aborted) {
        await this.#push(masters);
        if (this.#tries > 0) await delay(pushRetry.firstMs, over.signal);
      }
    };
    await Promise.race([pushAll(), delay(ms, over.signal)]);
    over.abort();
  }

  /** One body is in flight at a time. Returns the delay before the next. */
  #push(masters: readonly string[]): Promise<number> {
    return (this.#pushing ??= this.#pushBody(masters).finally(() => (this.#pushing = undefined)));
  }

  async #pushBody(masters: readonly string[]): Promise<number> {
    const { push, workerId, log } = this.#o;
    for (const open of this.#unsealed) this.#seal(open);
    this.#unsealed = new Set();
    const first = Math.max(this.#pushed, this.#dropped);
    const waiting = this.#pieces.slice(first - this.#dropped);
    let room: number = limits.logPushBytesMax;
    const pieces = waiting.filter((piece) => (room -= pieceBytes(piece)) >= 0);
    if (pieces.length === 0) return 0;
    const body = encodePieces(pieces, crc32);
    const { stored, afterMs, refused } = await pushCopies(push, masters, workerId, body);
    if (stored === 0 && refused === undefined)
      return Math.max(afterMs, backoffMs(this.#tries++, pushRetry));
    if (stored === 0) log.warn("the masters rejected task output", { why: refused });
    this.#tries = 0;
    this.#pushed = first + pieces.length;
    this.#dropOldest();
    const rateMs = (body.length * 1_000) / limits.logPushSecondBytes;
    return Math.max(afterMs, pieces.length < waiting.length ? rateMs : limits.logPushMs);
  }

  // ── reading ────────────────────────────────────────────────────────────────────────────

  /** Streams a log to `onPart`, awaiting each call, and returns a cancel function. Masters ask for both streams. */
  readonly read = (query: LogQuery, onPart: OnPart): (() => void) => {
    const stop = new AbortController();
    void this.#stream(query, onPart, stop.signal);
    return () => stop.abort();
  };

  async #stream(query: LogQuery, onPart: OnPart, stop: AbortSignal): Promise<void> {
    let next = query.from;
    let seen = 0;
    const end = (problem?: string) => {
      const bytes = new Uint8Array();
      return onPart({ offset: next, next, bytes, end: true, ...(problem && { problem }) });
    };
    while (!stop.aborted) {
      const isLive = this.#o.isHeld(query);
      const { pieces, endsAt } = this.#piecesOf(query, seen);
      const mayBeDropped = !isLive && seen === 0 && pieces.length === 0 && this.#dropped > 0;
      seen = this.#dropped + this.#pieces.length;
      for (const { from, bytes } of pieces) {
        if (stop.aborted) return;
        if (from > next) return end(notKept);
        if (from + bytes.length <= next) continue;
        const [offset, rest] = [next, bytes.subarray(next - from)];
        await onPart({ offset, next: (next += rest.length), bytes: rest, end: false });
      }
      if (mayBeDropped || next < endsAt) return end(notKept);
      if (!isLive || !query.follow) return end();
      if (pieces.length > 0) await delay(gatherMs);
      else await this.#changed(keyOf(query));
    }
  }

  /** Skips the first `seen` pieces of all logs, so that a follower examines each piece only once. */
  #piecesOf(address: AttemptAddress, seen: number) {
    const key = keyOf(address);
    const open = this.#open.get(key);
    if (open && this.#unsealed.has(open)) this.#seal(open);
    const pieces = this.#pieces
      .slice(Math.max(0, seen - this.#dropped))
      .filter((one) => one.job === address.job && keyOf(one) === key);
    return { pieces, endsAt: open?.written ?? 0 };
  }

  #changed(key: string): Promise<void> {
    const followers = this.#followers.get(key) ?? new Set();
    this.#followers.set(key, followers);
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        followers.delete(wake);
        if (followers.size === 0) this.#followers.delete(key);
        resolve();
      };
      const timer = setTimeout(wake, pollAgainMs);
      followers.add(wake);
    });
  }

  #notify(key: string): void {
    for (const wake of this.#followers.get(key) ?? []) wake();
  }
}
