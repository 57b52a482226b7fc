// The last resort for a command's files that no job can keep: they stay on the worker's disk until somebody
// removes them. The worker's log says where, and so does the attempt's error if it has not been reported yet.
//
//   <dataDir>/kept/<job>-<task>-<attempt>/
//   <dataDir>/kept/<name in slots/>          left by a worker that has died

import { lstatSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Log } from "../../../lib/log.ts";
import { orElse } from "../../../lib/untrusted.ts";
import { isFileName } from "../../../protocol/data/values.ts";
import type { TaskError } from "../../../protocol/model.ts";
import { errorBytes } from "../../outcomes/task-errors.ts";
import { reduceToWritten } from "../common/placed-files.ts";
import type { SlotOutcome } from "../executor.ts";
import type { SentAttempt } from "./attempt-queue.ts";

interface RescueContext {
  /** The slot's folder. */
  readonly folder: string;
  readonly workerId: string;
  readonly log: Log;
}

/** A path that is out of the task's reach, and its new name. Only the name "." may be a directory. */
export type Rescued = readonly [path: string, name: string];

/** Returns the failure `item`, which then says where the files are. Never throws. */
export function rescueFiles(
  entry: SentAttempt,
  item: SlotOutcome,
  files: readonly Rescued[],
  context: RescueContext,
): SlotOutcome {
  const place = moveToKept(entry, files, context);
  if (place === undefined) return item;
  const read = (): TaskError => JSON.parse(Buffer.from(item.value).toString());
  const error = orElse(read, { name: "Error", message: "it failed" });
  const message = `${error.message}. Its files are in ${place} on worker ${context.workerId}`;
  return { ...item, value: errorBytes({ ...error, message }) };
}

/** Returns their new directory, if there were any. Never throws. */
export function moveToKept(
  { job, given: { task, attempt } }: SentAttempt,
  files: readonly Rescued[],
  { folder, log }: RescueContext,
): string | undefined {
  const place = join(folder, "..", "..", "kept", `${job.id}-${task}-${attempt}`);
  let count = 0;
  for (const [path, name] of files) {
    try {
      // A link could lead the next file out of the directory.
      const stats = lstatSync(path, { throwIfNoEntry: false });
      const isWhole = name === "." && files.length === 1 && stats?.isDirectory();
      if (!isWhole && !(stats?.isFile() && isFileName(name))) continue;
      mkdirSync(dirname(join(place, name)), { recursive: true });
      renameSync(path, join(place, name));
      count++;
    } catch (error) {
      log.warn("failed to keep a command's file", { job: job.id, task, attempt, path, error });
    }
  }
  if (count === 0) return undefined;
  log.warn("kept a command's files on this worker", { job: job.id, task, attempt, place });
  return place;
}

/** For the attempt that a slot was running when it died. */
export function rescueFolder(
  entry: SentAttempt,
  item: SlotOutcome,
  context: RescueContext,
): SlotOutcome {
  const folder = join(context.folder, `a${entry.seq}`);
  return reduceToWritten(folder) ? rescueFiles(entry, item, [[folder, "."]], context) : item;
}

/**
 * For an entry of `slots/` that a dead worker has left. A command may have deleted the source of its files, so its next
 * attempt cannot always recreate them. Throws if one cannot be moved.
 */
export function rescueLeftovers(left: string, isSlot: boolean, log: Log): void {
  const paths = isSlot ? orElse(() => readdirSync(left), []).map((one) => join(left, one)) : [left];
  for (const path of paths) {
    const name = basename(path);
    const isOutput = /^(?:taken-[\da-f-]+)?output-/.test(name);
    if (!isOutput && !(/^a\d+$/.test(name) && reduceToWritten(path))) continue;
    const place = join(left, "..", "..", "kept", basename(left), isSlot ? name : "");
    mkdirSync(dirname(place), { recursive: true });
    renameSync(path, place);
    log.warn("kept a command's files on this worker", { place });
  }
}
