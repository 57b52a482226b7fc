// The last resort for a command's files that the cluster cannot store: they stay on the worker's disk until somebody
// removes them, and the attempt's error says where.
//
//   <dataDir>/kept/<job>-<task>-<attempt>/

import { lstatSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Log } from "../../../lib/log.ts";
import { orElse } from "../../../lib/untrusted.ts";
import { isFileName } from "../../../protocol/data/values.ts";
import type { TaskError } from "../../../protocol/model.ts";
import { errorBytes } from "../../outcomes/task-errors.ts";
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
  { job, given: { task, attempt } }: SentAttempt,
  item: SlotOutcome,
  files: readonly Rescued[],
  { folder, workerId, log }: RescueContext,
): SlotOutcome {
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
      log.warn("failed to keep a command's file", { job: job.id, task, attempt, name, error });
    }
  }
  if (count === 0) return item;
  log.warn("kept a command's files on this worker", { job: job.id, task, attempt, place });
  const read = (): TaskError => JSON.parse(Buffer.from(item.value).toString());
  const error = orElse(read, { name: "Error", message: "it failed" });
  const message = `${error.message}. Its files are in ${place} on worker ${workerId}`;
  return { ...item, value: errorBytes({ ...error, message }) };
}

/** For the attempt that a slot was running when it died. */
export function rescueFolder(
  entry: SentAttempt,
  item: SlotOutcome,
  context: RescueContext,
): SlotOutcome {
  const folder = join(context.folder, `a${entry.seq}`);
  const isFilled = (name: string) =>
    orElse(() => readdirSync(join(folder, name)).length > 0, false);
  return ["work", "out"].some(isFilled) ? rescueFiles(entry, item, [[folder, "."]], context) : item;
}
