// Removes logs older than a week, and the oldest logs while the total exceeds 1 GiB. It works per file, which
// is a long log or a segment of short ones, and not per job. Otherwise a job that runs for weeks would keep all
// its logs and crowd out the others.

import { readdir, rm, rmdir } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import type { JobId } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { AttemptLogs } from "./attempt-logs.ts";
import { statLog } from "./log-parts.ts";

export interface WorkerLogRetention {
  readonly keepMs: number;
  readonly keepBytes: number;
}

export const defaultRetention: WorkerLogRetention = {
  keepMs: limits.logsMs,
  keepBytes: limits.logsWorkerBytesMax,
};

export interface LogRetentionOptions {
  readonly logs: AttemptLogs;
  readonly clock: Pick<Clock, "wall">;
  /** The time by which logs expire (T4). Without it, only their size limits them. */
  readonly retentionClock?: Pick<Clock, "wall"> | undefined;
  readonly log: Log;
  readonly retention?: WorkerLogRetention;
}

const everyMs = 3_600_000;
/**
 * A busy worker reaches the size limit in minutes, so retention also runs whenever this share of the limit has been
 * written.
 */
const growthShare = 1 / 8;

/** Removes old logs now, and from time to time until it is stopped. */
export class LogRetention {
  readonly #o: LogRetentionOptions;
  readonly #timer: NodeJS.Timeout;
  #grownBytes = 0;
  #isRunning = false;

  constructor(options: LogRetentionOptions) {
    this.#o = options;
    const { keepBytes } = options.retention ?? defaultRetention;
    options.logs.onGrown = (bytes) => {
      this.#grownBytes += bytes;
      if (this.#grownBytes >= keepBytes * growthShare) void this.#run();
    };
    this.#timer = setInterval(() => void this.#run(), everyMs).unref();
    void this.#run();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#grownBytes = 0;
    const { logs, clock, retentionClock, log, retention = defaultRetention } = this.#o;
    try {
      const removed = await removeOldLogs({
        folder: logs.folder,
        now: clock.wall(),
        believed: retentionClock?.wall() ?? 0,
        spare: logs.filesInUse(),
        retention,
      });
      if (removed.length > 0) log.info("removed old logs", { folders: removed.length });
    } catch (error) {
      log.warn("failed to remove old logs; retrying within an hour", { error });
    }
    this.#isRunning = false;
  }
}

interface LogFile {
  readonly job: string;
  readonly name: string;
  /** The disk usage. Even a short log takes a whole block. */
  readonly bytes: number;
  /** Wall time of the last write, milliseconds. */
  readonly writtenAt: number;
}

export interface RemoveOptions {
  readonly folder: string;
  /** Wall time, milliseconds. */
  readonly now: number;
  /** The conservative time used for ages, so that a clock that is briefly ahead expires nothing. */
  readonly believed?: number;
  /** Files that are being written, by folder. */
  readonly spare: ReadonlyMap<JobId, ReadonlySet<string>>;
  readonly retention?: WorkerLogRetention;
}

/** Returns the folders that had logs removed. */
export async function removeOldLogs(options: RemoveOptions): Promise<JobId[]> {
  const { folder, now, believed = now, spare, retention = defaultRetention } = options;
  const all = (await logFiles(folder)).toSorted((a, b) => a.writtenAt - b.writtenAt);
  let bytes = all.reduce((sum, log) => sum + log.bytes, 0);
  const removed = new Set<JobId>();
  for (const { job, name, bytes: size, writtenAt } of all) {
    const isOld = writtenAt < believed - retention.keepMs;
    if (!isOld && bytes <= retention.keepBytes) break;
    // A log created after `spare` was computed is also still being written.
    if (writtenAt >= now || spare.get(job)?.has(name)) continue;
    await rm(join(folder, job, name), { force: true, recursive: true });
    bytes -= size;
    removed.add(job);
  }
  // This removes only empty folders.
  for (const job of removed) await rmdir(join(folder, job)).catch(() => {});
  return [...removed];
}

async function logFiles(folder: string): Promise<LogFile[]> {
  const all: LogFile[] = [];
  for (const job of await namesIn(folder)) {
    for (const name of await namesIn(join(folder, job))) {
      const found = await statLog(join(folder, job, name));
      if (found) all.push({ job, name, bytes: found.blocks * 512, writtenAt: found.mtimeMs });
    }
  }
  return all;
}

/** Returns an empty list for a missing folder. */
function namesIn(folder: string): Promise<string[]> {
  return readdir(folder).catch(() => []);
}
