// A folder per slot in the worker's data directory: where its files are, and the record by which the next
// worker finds what this one left behind if it dies (W7).
//
//   <dataDir>/slots/<id>-<cookie>/group.json   {"group": pid, "start": …, "cookie": …, "boot": …}

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "../../lib/log.ts";
import { bootId, startTime } from "../../lib/proc.ts";
import { killGroup, killStrays } from "./process-tree.ts";
import { removeTree, removeTreeSync } from "./remove-tree.ts";

interface GroupRecord {
  readonly group: number;
  readonly start: string;
  readonly cookie: string;
  /** Pids and start times begin anew with each boot. Older workers did not write it. */
  readonly boot?: string | undefined;
}

const recordName = "group.json";
const folderPattern = /^\d+-[0-9a-f]{16}$/;
const notRemoved =
  "files that a task left could not be removed; the next start of this worker tries again";

export function makeSlotFolder(dataDir: string, id: number, cookie: string): string {
  const folder = join(dataDir, "slots", `${id}-${cookie}`);
  mkdirSync(folder, { recursive: true });
  return folder;
}

export function recordGroup(folder: string, group: number, cookie: string): void {
  const record: GroupRecord = { group, start: startTime(group) ?? "", cookie, boot: bootId() };
  writeFileSync(join(folder, recordName), JSON.stringify(record));
}

/** Removes a slot's folder, or something in it. Never rejects: no work is to suffer from what is left. */
export async function removeFiles(path: string, log: Log): Promise<void> {
  try {
    await removeTree(path);
  } catch (error) {
    log.warn(notRemoved, { path, error });
  }
}

/** Kills what slots of a worker that died still run, and removes their folders. Says how many there were. */
export function killLeftovers(dataDir: string, log: Log): number {
  const parent = join(dataDir, "slots");
  let names: string[];
  try {
    names = readdirSync(parent).filter((name) => folderPattern.test(name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return 0;
    throw error;
  }
  let killed = 0;
  for (const name of names) {
    const folder = join(parent, name);
    if (killRecorded(folder)) {
      killed++;
      log.warn("killed processes that the last worker in this directory left", { folder });
    }
    try {
      removeTreeSync(folder);
    } catch (error) {
      log.warn(notRemoved, { path: folder, error });
    }
  }
  return killed;
}

function killRecorded(folder: string): boolean {
  const record = readRecord(folder);
  if (!record || (record.boot !== undefined && record.boot !== bootId())) return false;
  // The pid alone may by now be another process of another program.
  const same = record.start !== "" && startTime(record.group) === record.start;
  const killed = same && killGroup(record.group);
  return killStrays(record.cookie) > 0 || killed;
}

function readRecord(folder: string): GroupRecord | undefined {
  try {
    const { group, start, cookie, boot } = JSON.parse(
      readFileSync(join(folder, recordName), "utf8"),
    ) as Partial<GroupRecord>;
    if (typeof group !== "number" || typeof start !== "string") return undefined;
    return typeof cookie === "string" && cookie.length >= 16
      ? { group, start, cookie, boot }
      : undefined;
  } catch {
    // Missing or half written: the worker died between starting the process and noting it, and the
    // process has died of its watchdog.
    return undefined;
  }
}
