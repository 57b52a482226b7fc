// Stores the output of attempts on this master's disk (docs/internals/logs.md). A worker thread does the I/O.

import { statfs } from "node:fs/promises";
import type { Worker } from "node:worker_threads";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { ThreadCaller } from "../../../lib/thread-calls.ts";
import { startThread } from "../../../lib/thread.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type {
  GivenQuery,
  LinesPage,
  LinesQuery,
  LogAddress,
  LogBytes,
  LogCalls,
  LogExtent,
  LogFailure,
  LogRead,
  LogUsage,
} from "./log-calls.ts";

const pageBytes = 16_384;

export interface LogStore extends AsyncDisposable {
  /** The number of bytes waiting to be written. */
  readonly waitingBytes: number;
  /** Stores the body of a push and resolves once it is written. @throws SkeinError `invalid`, `overloaded` */
  add(body: Uint8Array): Promise<{ readonly pieces: number }>;
  /** Reads from a position. Returns null if nothing is known from there on. */
  read(ask: LogRead): Promise<LogBytes | null>;
  extent(address: LogAddress): Promise<LogExtent>;
  lines(query: LinesQuery): Promise<LinesPage>;
  /** Returns which of the given lines had already arrived at a follower's last read. */
  given(query: GivenQuery): Promise<readonly string[]>;
  /** Removes segments that exceed the age or size limit. */
  prune(): Promise<LogUsage>;
  usage(): Promise<LogUsage>;
}

export interface LogStoreOptions {
  readonly dir: string;
  readonly log: Log;
  readonly segmentBytes?: number;
  readonly clock?: Pick<Clock, "wall">;
  /** The time by which logs expire (T4). The default is that of `clock`. */
  readonly retentionClock?: Pick<Clock, "wall">;
  readonly retain?: { readonly ms: number; readonly bytes: number };
}

export async function openLogStore(options: LogStoreOptions): Promise<LogStore> {
  const thread = startThread(new URL("./log-thread.ts", import.meta.url), { name: "logs" });
  const store = new ThreadLogStore(thread, options);
  try {
    await store.open();
    return store;
  } catch (error) {
    await store[Symbol.asyncDispose]();
    throw error;
  }
}

/** Logs are refused below this much free disk space, which is reserved for outcomes and the journal. */
const diskReserve = 256 * 1024 * 1024;
const lookMs = 2_000;
const comeBackSeconds = 10;

class ThreadLogStore implements LogStore {
  readonly #thread: ThreadCaller<LogCalls, LogFailure>;
  readonly #o: LogStoreOptions;
  #lookedAt = Number.NEGATIVE_INFINITY;
  #hasRoom = true;
  #sinceLook = 0;
  waitingBytes = 0;

  constructor(thread: Worker, options: LogStoreOptions) {
    this.#thread = new ThreadCaller(thread, {
      decodeError,
      onDeath: (cause) => new Error(`the log thread has stopped: ${cause.message}`, { cause }),
    });
    this.#o = options;
  }

  async open(): Promise<void> {
    const { dir, segmentBytes = limits.logSegmentBytes } = this.#o;
    const damaged = await this.#thread.call("open", dir, segmentBytes);
    for (const why of damaged) this.#o.log.error("log segment is corrupt", { why });
  }

  async add(body: Uint8Array): Promise<{ readonly pieces: number }> {
    if (!(await this.#room())) throw noRoom();
    this.waitingBytes += body.length;
    try {
      const added = await this.#thread.call("add", body, this.#wall());
      // A small push still writes a whole page, and a segment's size includes its write-ahead log.
      this.#sinceLook += Math.max(body.length, pageBytes);
      if (this.#sinceLook > (this.#o.segmentBytes ?? limits.logSegmentBytes)) await this.prune();
      return added;
    } finally {
      this.waitingBytes -= body.length;
    }
  }

  read(ask: LogRead): Promise<LogBytes | null> {
    return this.#thread.call("read", ask);
  }

  extent(address: LogAddress): Promise<LogExtent> {
    return this.#thread.call("extent", address);
  }

  lines(query: LinesQuery): Promise<LinesPage> {
    return this.#thread.call("lines", query);
  }

  given(query: GivenQuery): Promise<readonly string[]> {
    return this.#thread.call("given", query);
  }

  async prune(): Promise<LogUsage> {
    this.#sinceLook = 0;
    const { ms, bytes } = this.#o.retain ?? { ms: limits.logsMs, bytes: limits.logsBytesMax };
    const before = (this.#o.retentionClock?.wall() ?? this.#wall()) - ms;
    const pruned = await this.#thread.call("prune", { before, bytesMax: bytes });
    if (pruned.segments > 0) this.#o.log.info("removed old logs", { ...pruned });
    return pruned;
  }

  usage(): Promise<LogUsage> {
    return this.#thread.call("usage");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#thread.call("close").catch(() => {});
    await this.#thread[Symbol.asyncDispose]();
  }

  #wall(): number {
    return (this.#o.clock ?? systemClock).wall();
  }

  async #room(): Promise<boolean> {
    if (performance.now() - this.#lookedAt < lookMs) return this.#hasRoom;
    this.#lookedAt = performance.now();
    const disk = await statfs(this.#o.dir).catch(() => undefined);
    const had = this.#hasRoom;
    this.#hasRoom = disk === undefined || disk.bavail * disk.bsize > diskReserve;
    if (had && !this.#hasRoom) this.#o.log.warn("disk is nearly full; no longer storing logs");
    return this.#hasRoom;
  }
}

function decodeError({ code, why }: LogFailure): Error {
  if (code === "invalid") return new SkeinError("invalid", why);
  return code === "full" ? noRoom() : new Error(`this master's logs: ${why}`);
}

function noRoom(): SkeinError {
  return new SkeinError("overloaded", "This master has no space for logs.", {
    hint: "Free space on its disk. Workers retain task output, and push it once space is available.",
    retryAfter: comeBackSeconds,
  });
}
