// Old logs go, one attempt's after the other: those older than a week, and the oldest while all of them take more than
// 1 GiB of the disk. Not whole jobs: one that runs for weeks would keep all of its own, and cost the others theirs.

import { readdir, rm, rmdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { JobId } from "../../protocol/ids.ts";

export interface Retention {
  readonly keepMs: number;
  readonly keepBytes: number;
}

export const defaultRetention: Retention = {
  keepMs: 7 * 24 * 3_600_000,
  keepBytes: 1_024 * 1_024 * 1_024,
};

interface LogFile {
  readonly job: string;
  readonly name: string;
  /** What it takes of the disk: a short one has a block of its own. */
  readonly bytes: number;
  /** Wall time of the last write, milliseconds. */
  readonly writtenAt: number;
}

const believedAfterMs = 24 * 3_600_000;

/**
 * The earliest that the wall clock can mean, by all looks at it within a day. A clock may be ahead for a moment: after a
 * suspend, or until the network has set it. Before this process has lived for a day nothing is believed.
 */
export class BelievedClock {
  #looks: { readonly at: number; readonly ahead: number }[] = [];

  /** Wall time and a monotonic one, milliseconds. */
  look(wall: number, at: number): number {
    this.#looks.push({ at, ahead: wall - at });
    // One that is a day old or more stays: with it the looks span a whole day.
    const from = this.#looks.findLastIndex((one) => one.at <= at - believedAfterMs);
    if (from < 0) return 0;
    this.#looks = this.#looks.slice(from);
    return at + Math.min(...this.#looks.map(({ ahead }) => ahead));
  }
}

export interface RemoveOptions {
  readonly folder: string;
  /** Wall time, milliseconds. */
  readonly now: number;
  /** The same as far as it is believed (BelievedClock): what is old by a clock that is ahead for a moment stays. */
  readonly believed?: number;
  /** Files that are being written, by job. */
  readonly spare: ReadonlyMap<JobId, ReadonlySet<string>>;
  readonly retention?: Retention;
}

/** Says of which jobs logs were removed. */
export async function removeOldLogs(options: RemoveOptions): Promise<JobId[]> {
  const { folder, now, believed = now, spare, retention = defaultRetention } = options;
  const all = (await logFiles(folder)).toSorted((a, b) => a.writtenAt - b.writtenAt);
  let bytes = all.reduce((sum, log) => sum + log.bytes, 0);
  const removed = new Set<JobId>();
  for (const { job, name, bytes: size, writtenAt } of all) {
    const isOld = writtenAt < believed - retention.keepMs;
    if (!isOld && bytes <= retention.keepBytes) break;
    // One that was begun after `spare` was made is being written too.
    if (writtenAt >= now || spare.get(job)?.has(name)) continue;
    await rm(join(folder, job, name), { force: true });
    bytes -= size;
    removed.add(job);
  }
  // Only an empty folder goes.
  for (const job of removed) await rmdir(join(folder, job)).catch(() => {});
  return [...removed];
}

async function logFiles(folder: string): Promise<LogFile[]> {
  const all: LogFile[] = [];
  for (const job of await namesIn(folder)) {
    for (const name of await namesIn(join(folder, job))) {
      const found = await stat(join(folder, job, name)).catch(() => undefined);
      if (found) all.push({ job, name, bytes: found.blocks * 512, writtenAt: found.mtimeMs });
    }
  }
  return all;
}

/** Nothing for a folder that is not there (any more). */
function namesIn(folder: string): Promise<string[]> {
  return readdir(folder).catch(() => []);
}
