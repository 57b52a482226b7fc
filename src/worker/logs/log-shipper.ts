// Pushes task output to two masters in the background (docs/internals/logs.md).
//
// - One body is in flight at a time, at no more than `logPushSecondBytes` per second. This leaves the network
//   and the process free for sessions and results.
// - The same body is retried until a master stores it. The goal is two copies, preferably on the leader and
//   one standby.
// - Short logs are pushed first, in the order of their segments. The beginning of a long log is in a segment too, so
//   output from files is added only to a body that includes everything remaining in the segments.
// - A file that a scan has found repeats that beginning. A master deduplicates only against earlier bodies, so such a
//   file is sent in a separate body, right after the short logs.
// - Approximate progress is saved to disk, so a restarted worker pushes the rest.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { backoffMs } from "../../lib/backoff.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { writeWhole } from "../../lib/files/whole-file.ts";
import { limits } from "../../protocol/limits.ts";
import { type PushBody, LogBacklog } from "./log-backlog.ts";
import { type LogPush, pushCopies, pushRetry as retry } from "./log-push.ts";
import type { AttemptLogs } from "./attempt-logs.ts";
import type { SegmentPosition } from "./shared-segments.ts";

export interface LogShipperOptions {
  readonly dataDir: string;
  readonly workerId: string;
  readonly logs: AttemptLogs;
  readonly clock: Clock;
  readonly log: Log;
  /** Addresses of masters with an open session, the leader first. */
  readonly masters: () => readonly string[];
  readonly push: Pick<LogPush, "push">;
}

const noteMs = 5_000;
/** Allows for a difference between file timestamps and this process's clock. */
const slackMs = 2_000;
/** The share of a body that long logs leave to the short ones. */
const shortRoomBytes = limits.logPushBytesMax / 4;

interface Body extends PushBody {
  /** More output is waiting that did not fit. */
  readonly isFull: boolean;
  /** A body that is sent next, so that a steady flow of short logs cannot starve it. */
  readonly following?: Body | undefined;
}

export class LogShipper {
  readonly #o: LogShipperOptions;
  readonly #backlog: LogBacklog;
  readonly #file: string;
  #timer: CancelTimer | undefined;
  #shipping = false;
  /** The current body, until a master has stored it. */
  #body: Body | undefined;
  /** The segments are pushed up to here. */
  #position: SegmentPosition = { segment: 0, offset: 0 };
  /** How often the segments have grown, and how many of those writes are pushed. */
  readonly #appends = { all: 0, pushed: 0 };
  /** All that was written to files before this wall time is pushed. */
  #before = 0;
  #started: Promise<void> | undefined;
  #tries = 0;
  #waitMs: number = limits.logPushMs;
  #notedAt = Number.NEGATIVE_INFINITY;
  #onEmpty: (() => void)[] = [];
  #kept: readonly string[] = [];
  #closed = false;

  constructor(options: LogShipperOptions) {
    this.#o = options;
    const { logs, clock, dataDir } = options;
    this.#file = join(dataDir, "logs-pushed");
    this.#backlog = new LogBacklog({
      folder: logs.folder,
      wall: () => clock.wall(),
      onWaiting: () => this.#wake(this.#waitMs),
      isOpen: (address) => logs.isOpen(address),
    });
    logs.writeTo(this.#backlog);
    logs.segments.onAppended = () => this.#foundShort();
  }

  /** Queues the output that a predecessor in this data directory did not push. */
  start(): Promise<void> {
    return (this.#started = this.#resume());
  }

  async #resume(): Promise<void> {
    const text = await readFile(this.#file, "utf8").catch(() => "");
    const [before = 0, segment = 0, offset = 0] = text.split(" ").map((word) => Number(word) || 0);
    this.#before = before;
    this.#position = { segment, offset };
    this.#foundShort();
    await this.#backlog.scanSince(before);
  }

  #foundShort(): void {
    this.#appends.all++;
    this.#wake(this.#waitMs);
  }

  get #isDone(): boolean {
    return this.#backlog.empty && this.#appends.pushed === this.#appends.all && !this.#body;
  }

  get #masters(): string[] {
    return [...new Set([...this.#kept, ...this.#o.masters()])];
  }

  /** Keeps the current masters, because the leader closes the session of a worker that said goodbye. */
  keepMasters(): void {
    this.#kept = this.#o.masters();
  }

  /** Keeps pushing for up to `ms`, then stops. */
  async close(ms: number): Promise<void> {
    await this.#started;
    if (!this.#isDone && this.#masters.length > 0) {
      this.#timer?.();
      this.#timer = undefined;
      await new Promise<void>((resolve) => {
        this.#onEmpty.push(resolve);
        this.#o.clock.after(ms, resolve);
        this.#wake(0);
      });
    }
    this.#closed = true;
    this.#timer?.();
    await this.#note();
  }

  #wake(ms: number): void {
    if (this.#closed || this.#shipping || this.#timer) return;
    this.#timer = this.#o.clock.after(ms, () => {
      this.#timer = undefined;
      void this.#ship();
    });
  }

  /** Never rejects, because a log failure must not stop the worker. */
  async #ship(): Promise<void> {
    this.#shipping = true;
    let waitMs: number = retry.maxMs;
    try {
      waitMs = await this.#shipOne();
    } catch (error) {
      this.#o.log.warn("failed to push task output to the masters; retrying", { error });
    }
    this.#shipping = false;
    if (this.#isDone) for (const resolve of this.#onEmpty.splice(0)) resolve();
    else this.#wake(this.#onEmpty.length > 0 ? Math.min(waitMs, retry.firstMs) : waitMs);
  }

  /** Returns the delay before the next push. */
  async #shipOne(): Promise<number> {
    this.#body ??= await this.#nextBody();
    const body = this.#body;
    if (!body) return this.#waitMs;
    const { push, workerId } = this.#o;
    const { stored, afterMs, refused } = await pushCopies(
      push,
      this.#masters,
      workerId,
      body.bytes,
    );
    if (stored === 0 && refused === undefined) {
      return Math.max(afterMs, backoffMs(this.#tries++, retry));
    }
    this.#tries = 0;
    if (stored === 0) this.#o.log.warn("the masters rejected task output", { why: refused });
    this.#body = body.following;
    body.done();
    if (this.#o.clock.now() - this.#notedAt > noteMs) await this.#note();
    const { length } = body.bytes;
    const rateMs = (length * 1_000) / limits.logPushSecondBytes;
    // After a full body, continue at the rate limit. Otherwise wait for more output to collect.
    this.#waitMs = Math.max(limits.logPushMs, afterMs);
    return body.isFull ? Math.max(rateMs, afterMs) : this.#waitMs;
  }

  async #nextBody(): Promise<Body | undefined> {
    await this.#started;
    const { segments } = this.#o.logs;
    // The files are read before the segments, so the segments are certain to contain the beginning of each file's log.
    const cut = await this.#backlog.next(limits.logPushBytesMax - shortRoomBytes);
    const room = limits.logPushBytesMax - (cut?.bytes.length ?? 0);
    const appends = this.#appends.all;
    const short = await segments.piecesFrom(this.#position, room);
    const isApart = cut?.hasAgain && short.bytes.length > 0;
    const long = short.isAll && !isApart ? cut : undefined;
    const following = short.isAll && isApart ? { ...cut, isFull: true } : undefined;
    const done = () => {
      this.#position = short.next;
      if (short.isAll) this.#appends.pushed = appends;
      long?.done();
    };
    const bytes = long ? Buffer.concat([short.bytes, long.bytes]) : short.bytes;
    const isFull = isApart || !short.isAll || bytes.length > limits.logPushBytesMax / 2;
    if (bytes.length > 0) return { bytes, done, isFull, following };
    done();
    return undefined;
  }

  async #note(): Promise<void> {
    this.#notedAt = this.#o.clock.now();
    const before = this.#body ? 0 : this.#backlog.pushedBefore - slackMs;
    if (before > 0) this.#before = before;
    const { segment, offset } = this.#position;
    await writeWhole(this.#file, `${this.#before} ${segment} ${offset}\n`).catch(
      (error: unknown) => {
        this.#o.log.debug("failed to save the log push position", { error });
      },
    );
  }
}
