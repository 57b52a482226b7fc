// Stores the output of attempts on this master's disk (docs/internals/logs.md). A worker thread does the I/O.
// It starts with the first segment or read, because it takes about 10 MiB and many apps print nothing.

import { mkdir, readdir, statfs } from "node:fs/promises";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { ThreadCaller, type ArgsOf, type ResultOf } from "../../../lib/thread-calls.ts";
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
  TailQuery,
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
  /** Returns a position before the log's last lines, or 0. */
  tailStart(query: TailQuery): Promise<number>;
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
  await mkdir(options.dir, { recursive: true, mode: 0o700 });
  const store = new ThreadLogStore(options);
  // Existing segments must be checked now, and expire later.
  if ((await readdir(options.dir)).some((name) => name.endsWith(".db"))) await store.started();
  return store;
}

type LogThread = ThreadCaller<LogCalls, LogFailure>;

async function openThread(options: LogStoreOptions): Promise<LogThread> {
  const { dir, log, segmentBytes = limits.logSegmentBytes } = options;
  const worker = startThread(new URL("./log-thread.ts", import.meta.url), { name: "logs" });
  const thread: LogThread = new ThreadCaller(worker, {
    decodeError,
    onDeath: (cause) => new Error(`the log thread has stopped: ${cause.message}`, { cause }),
  });
  try {
    const damaged = await thread.call("open", dir, segmentBytes);
    for (const why of damaged) log.error("log segment is corrupt", { why });
    return thread;
  } catch (error) {
    await thread[Symbol.asyncDispose]();
    throw error;
  }
}

/** Logs are refused below this much free disk space, which is reserved for outcomes and the journal. */
const diskReserve = 256 * 1024 * 1024;
const pollMs = 2_000;
const comeBackSeconds = 10;
const noUsage: LogUsage = { segments: 0, bytes: 0 };

class ThreadLogStore implements LogStore {
  readonly #o: LogStoreOptions;
  #thread: Promise<LogThread> | undefined;
  #isClosed = false;
  #polledAt = Number.NEGATIVE_INFINITY;
  #hasRoom = true;
  #bytesSinceCheck = 0;
  waitingBytes = 0;

  constructor(options: LogStoreOptions) {
    this.#o = options;
  }

  /** If the thread fails to open the segments, the next call tries again. */
  started(): Promise<LogThread> {
    if (this.#isClosed) return Promise.reject(new Error("this master's logs are closed"));
    return (this.#thread ??= openThread(this.#o).catch((error: unknown) => {
      this.#thread = undefined;
      throw error;
    }));
  }

  async #call<K extends keyof LogCalls>(
    method: K,
    ...args: ArgsOf<LogCalls[K]>
  ): Promise<ResultOf<LogCalls[K]>> {
    return (await this.started()).call(method, ...args);
  }

  async add(body: Uint8Array): Promise<{ readonly pieces: number }> {
    if (!(await this.#room())) throw noRoom();
    this.waitingBytes += body.length;
    try {
      const added = await this.#call("add", body, this.#wall());
      // A small push still writes a whole page, and a segment's size includes its write-ahead log.
      this.#bytesSinceCheck += Math.max(body.length, pageBytes);
      if (this.#bytesSinceCheck > (this.#o.segmentBytes ?? limits.logSegmentBytes))
        await this.prune();
      return added;
    } finally {
      this.waitingBytes -= body.length;
    }
  }

  read(ask: LogRead): Promise<LogBytes | null> {
    return this.#call("read", ask);
  }

  extent(address: LogAddress): Promise<LogExtent> {
    return this.#call("extent", address);
  }

  tailStart(query: TailQuery): Promise<number> {
    return this.#call("tailStart", query);
  }

  lines(query: LinesQuery): Promise<LinesPage> {
    return this.#call("lines", query);
  }

  given(query: GivenQuery): Promise<readonly string[]> {
    return this.#call("given", query);
  }

  async prune(): Promise<LogUsage> {
    if (!this.#thread) return noUsage;
    this.#bytesSinceCheck = 0;
    const { ms, bytes } = this.#o.retain ?? { ms: limits.logsMs, bytes: limits.logsBytesMax };
    const before = (this.#o.retentionClock?.wall() ?? this.#wall()) - ms;
    const pruned = await this.#call("prune", { before, bytesMax: bytes });
    if (pruned.segments > 0) this.#o.log.info("removed old logs", { ...pruned });
    return pruned;
  }

  async usage(): Promise<LogUsage> {
    return this.#thread ? await this.#call("usage") : noUsage;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    const thread = await this.#thread?.catch(() => undefined);
    await thread?.call("close").catch(() => {});
    await thread?.[Symbol.asyncDispose]();
  }

  #wall(): number {
    return (this.#o.clock ?? systemClock).wall();
  }

  async #room(): Promise<boolean> {
    if (performance.now() - this.#polledAt < pollMs) return this.#hasRoom;
    this.#polledAt = performance.now();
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
    hint: "Free up space on its disk. Workers retain task output, and push it once space is available.",
    retryAfter: comeBackSeconds,
  });
}
