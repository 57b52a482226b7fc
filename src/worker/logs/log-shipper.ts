// Pushes task output to two masters in the background (docs/internals/logs.md).
//
// - One body is in flight at a time, at no more than `logPushSecondBytes` per second. This leaves the network
//   and the process free for sessions and results.
// - The same body is retried until a master stores it. The goal is two copies, preferably on the leader and
//   one standby.
// - Approximate progress is saved to disk, so a restarted worker pushes the rest.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { backoffMs } from "../../lib/backoff.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { writeWhole } from "../../lib/files/whole-file.ts";
import { limits } from "../../protocol/limits.ts";
import { type PushBody, LogBacklog } from "./log-backlog.ts";
import type { LogPush, Pushed } from "./log-push.ts";
import type { AttemptLogs } from "./attempt-logs.ts";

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

const copies = 2;
const retry = { firstMs: 200, maxMs: 5_000 };
const noteMs = 5_000;
/** Allows for a difference between file timestamps and this process's clock. */
const slackMs = 2_000;

export class LogShipper {
  readonly #o: LogShipperOptions;
  readonly #backlog: LogBacklog;
  readonly #file: string;
  readonly #standby: number;
  #timer: CancelTimer | undefined;
  #shipping = false;
  /** The current body, until a master has stored it. */
  #body: PushBody | undefined;
  #tries = 0;
  #waitMs: number = limits.logPushMs;
  #notedAt = Number.NEGATIVE_INFINITY;
  #onEmpty: (() => void)[] = [];
  #closed = false;

  constructor(options: LogShipperOptions) {
    this.#o = options;
    const { logs, clock, dataDir, workerId } = options;
    this.#file = join(dataDir, "logs-pushed");
    this.#standby = spread(workerId);
    this.#backlog = new LogBacklog({
      folder: logs.folder,
      wall: () => clock.wall(),
      onWaiting: () => this.#wake(this.#waitMs),
      isOpen: ({ job, task, attempt }) => logs.isOpen(job, task, attempt),
    });
    logs.tell(this.#backlog);
  }

  /** Queues the output that a predecessor in this data directory did not push. */
  async start(): Promise<void> {
    const text = await readFile(this.#file, "utf8").catch(() => "");
    await this.#backlog.scanSince(Number(text) || 0);
  }

  /** Keeps pushing for up to `ms`, then stops. */
  async close(ms: number): Promise<void> {
    if (!this.#backlog.empty && this.#o.masters().length > 0) {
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
      this.#o.log.warn("output could not be pushed to the masters; trying again", { error });
    }
    this.#shipping = false;
    if (this.#backlog.empty && !this.#body)
      for (const resolve of this.#onEmpty.splice(0)) resolve();
    else this.#wake(this.#onEmpty.length > 0 ? Math.min(waitMs, retry.firstMs) : waitMs);
  }

  /** Returns the delay before the next push. */
  async #shipOne(): Promise<number> {
    this.#body ??= await this.#backlog.next();
    const body = this.#body;
    if (!body) return this.#waitMs;
    const { stored, afterMs, refused } = await this.#send(body.bytes);
    if (stored === 0 && refused === undefined) {
      return Math.max(afterMs, backoffMs(this.#tries++, retry));
    }
    this.#tries = 0;
    if (stored === 0) this.#o.log.warn("the masters rejected task output", { why: refused });
    this.#body = undefined;
    body.done();
    if (this.#o.clock.now() - this.#notedAt > noteMs) await this.#note();
    const { length } = body.bytes;
    const rateMs = (length * 1_000) / limits.logPushSecondBytes;
    // After a full body, continue at the rate limit. Otherwise wait for more output to collect.
    const isFull = length > limits.logPushBytesMax / 2;
    this.#waitMs = Math.max(limits.logPushMs, afterMs);
    return isFull ? Math.max(rateMs, afterMs) : this.#waitMs;
  }

  async #send(bytes: Uint8Array) {
    const [leader, ...standbys] = this.#o.masters();
    const first = standbys.length === 0 ? 0 : this.#standby % standbys.length;
    const others = [...standbys.slice(first), ...standbys.slice(0, first)];
    const masters = leader === undefined ? others : [leader, ...others];
    let stored = 0;
    let afterMs = 0;
    let refused: string | undefined;
    const take = (pushed: Pushed) => {
      if (pushed.kind === "refused") refused = pushed.message;
      else afterMs = Math.max(afterMs, pushed.afterMs);
      if (pushed.kind === "stored") stored++;
    };
    for (let from = 0; stored < copies && from < masters.length;) {
      const some = masters.slice(from, from + copies - stored);
      from += some.length;
      for (const pushed of await Promise.all(some.map((url) => this.#o.push.push(url, bytes))))
        take(pushed);
    }
    return { stored, afterMs, refused };
  }

  async #note(): Promise<void> {
    this.#notedAt = this.#o.clock.now();
    const before = this.#body ? 0 : this.#backlog.pushedBefore - slackMs;
    if (before <= 0) return;
    await writeWhole(this.#file, `${before}\n`).catch((error: unknown) => {
      this.#o.log.debug("could not save the log push position", { error });
    });
  }
}

/** A number that differs between workers, so that they do not all choose the same standby. */
function spread(id: string): number {
  let sum = 7;
  for (let i = 0; i < id.length; i++) sum = (sum * 31 + id.charCodeAt(i)) % 9_973;
  return sum;
}
