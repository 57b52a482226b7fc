// Each slot has a folder in the worker's data directory. It holds the slot's files and a record that lets the
// next worker kill the slot's processes if this worker dies (W7).
//
//   <dataDir>/slots/<id>-<cookie>/group.json   {"group": pid, "start": …, "cookie": …, "boot": …, "folder": …}
//   <dataDir>/slots/inputs/                    stored files that slots read (local-inputs.ts)
//   <dataDir>/slots/taken-<uuid>-<name>        a file that a slot has handed over
//
// A task can change anything in its slot's folder at any moment. So while the slot lives, the worker follows
// no path below that folder: in a sandbox, a link there could lead it to the files that the task must not see.

import { randomUUID } from "node:crypto";
import { lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { rmSync, statSync, unlinkSync, writeFileSync } from "node:fs";
import { rename, unlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import type { Log } from "../../../lib/log.ts";
import { bootId, startTime } from "../../../lib/proc.ts";
import { folderEnvName } from "../common/app-launch.ts";
import { killRecordedGroup, killStrays, readProc } from "../common/process-tree.ts";
import { removeTree, removeTreeSync } from "../common/remove-tree.ts";
import { shortFolder } from "../common/short-folder.ts";
import { rescueLeftovers } from "./rescued-files.ts";

interface GroupRecord {
  readonly group: number;
  readonly start: string;
  readonly cookie: string;
  /** Pids and start times are unique only within one boot. Older workers did not write this field. */
  readonly boot?: string | undefined;
  /** Where the record was written. Older workers did not write this field either. */
  readonly folder?: string | undefined;
}

const recordName = "group.json";
const folderPattern = /^\d+-[0-9a-f]{16}$/;
const sharedPattern = /^(?:inputs|taken-.*)$/;
const notRemoved = "failed to remove a task's leftover files; retrying at the next worker start";

export function makeSlotFolder(dataDir: string, id: number, cookie: string): string {
  const folder = join(dataDir, "slots", `${id}-${cookie}`);
  mkdirSync(folder, { recursive: true });
  return folder;
}

export function environmentsFolder(dataDir: string): string {
  return join(dataDir, "environments");
}

export function devicesFolder(dataDir: string): string {
  return join(dataDir, "devices");
}

export function inputsFolder(dataDir: string): string {
  return join(dataDir, "slots", "inputs");
}

/** Moves a file that a slot has named out of the task's reach, calls `use`, and removes the file. */
export async function withSlotFile<T>(
  { folder, log }: { readonly folder: string; readonly log: Log },
  named: string,
  use: (path: string, size: number) => Promise<T>,
): Promise<T> {
  const path = await takeSlotFile(folder, named);
  try {
    const found = lstatSync(path);
    if (!found.isFile()) throw new Error(`${named} is not a regular file`);
    return await use(path, found.size);
  } finally {
    // A folder stays until the worker's next start, because the task may still be working inside it.
    await unlink(path).catch((error: unknown) => log.warn(notRemoved, { path, error }));
  }
}

/** Never throws. It is synchronous, because a worker may exit as soon as its last outcome is recorded. */
export function removeTakenSync(path: string, log: Log): void {
  try {
    unlinkSync(path);
  } catch (error) {
    log.warn(notRemoved, { path, error });
  }
}

/** Moves something that a slot has named out of the task's reach, and returns its path. The caller removes it. */
export async function takeSlotFile(folder: string, named: string): Promise<string> {
  const file = directlyIn(folder, named);
  const path = join(dirname(folder), `taken-${randomUUID()}-${basename(file)}`);
  await rename(file, path);
  return path;
}

/** Removes a file that a slot has named. Never rejects. */
export async function removeSlotFile(folder: string, named: string): Promise<void> {
  try {
    await unlink(directlyIn(folder, named));
  } catch {
    // The file was taken already, or it goes with the slot's folder.
  }
}

/** Only the last part counts, because the slot may know its folder by another path. */
function directlyIn(folder: string, named: string): string {
  const name = basename(named);
  if (/^(?:result|output|put)-/.test(name)) return join(folder, name);
  throw new Error(`${named} does not belong to the slot`);
}

export function recordGroup(folder: string, group: number, cookie: string): void {
  const record: GroupRecord = {
    group,
    start: startTime(group) ?? "",
    cookie,
    boot: bootId(),
    folder: resolve(folder),
  };
  writeFileSync(join(folder, recordName), JSON.stringify(record));
}

/** Removes a slot's folder or a path in it. Never rejects, because leftovers must not fail a task. */
export async function removeFiles(path: string, log: Log): Promise<void> {
  try {
    await removeTree(path);
  } catch (error) {
    log.warn(notRemoved, { path, error });
  }
}

/**
 * Kills a dead worker's slots and removes their folders, apart from the files of commands. Returns how many slots still had
 * processes.
 */
export function killLeftovers(dataDir: string, log: Log): number {
  const parent = join(dataDir, "slots");
  let names: string[];
  try {
    names = readdirSync(parent).filter(
      (name) => folderPattern.test(name) || sharedPattern.test(name),
    );
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return 0;
    throw error;
  }
  let killed = 0;
  for (const name of names) {
    const folder = join(parent, name);
    const isSlot = folderPattern.test(name);
    // A task can edit the record, but not the name of its folder.
    const cookie = name.slice(-16);
    const record = isSlot ? readRecord(folder) : undefined;
    const isCopied = record !== undefined && isCopy(folder, record);
    // The data directory is a copy, and the processes belong to the worker of the original. Remove their device record
    // too, so that they are not killed through it.
    if (isCopied) rmSync(join(devicesFolder(dataDir), cookie), { force: true });
    else if (record && killRecorded({ ...record, cookie })) {
      killed++;
      log.warn("killed processes left by the previous worker in this directory", { folder });
    }
    try {
      if (!isCopied) rescueLeftovers(folder, isSlot, log);
      removeTreeSync(folder);
      if (isSlot && !isCopied) removeTreeSync(shortFolder(cookie));
    } catch (error) {
      log.warn(notRemoved, { path: folder, error });
    }
  }
  return killed;
}

function killRecorded(record: GroupRecord): boolean {
  if (record.boot !== undefined && record.boot !== bootId()) return false;
  const killed = killRecordedGroup(record);
  return killStrays(record.cookie) > 0 || killed;
}

function isCopy(folder: string, record: GroupRecord): boolean {
  try {
    const path = record.folder ?? folderOfProcess(record.group);
    if (basename(path) !== basename(folder)) return false;
    const [own, original] = [statSync(folder), statSync(path)];
    return own.dev !== original.dev || own.ino !== original.ino;
  } catch {
    return false; // The directory was moved, or the slot has exited.
  }
}

/** For the records of older workers. A slot runs in its folder, unless it has an app. Throws without /proc. */
function folderOfProcess(pid: number): string {
  const prefix = `${folderEnvName}=`;
  const variable = readProc(`${pid}/environ`)
    .split("\0")
    .find((entry) => entry.startsWith(prefix));
  if (variable === undefined) return readlinkSync(`/proc/${pid}/cwd`);
  return Buffer.from(variable.slice(prefix.length), "latin1").toString();
}

function readRecord(folder: string): GroupRecord | undefined {
  try {
    const record = JSON.parse(readFileSync(join(folder, recordName), "utf8")) as GroupRecord;
    return typeof record.group === "number" && typeof record.start === "string"
      ? record
      : undefined;
  } catch {
    // The record is missing or partial, so the worker died just after starting the process. The slot's
    // watchdog has killed it.
    return undefined;
  }
}
