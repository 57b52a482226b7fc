// The master that a launcher has started: its record in the data directory, and how to stop it (M7).
//
//     <data>/launcher/lock          held while a process starts or stops the folder's master
//     <data>/launcher/master        the record of the last master that a launcher started
//     <data>/launcher/port          its port, which the next one tries first
//     <data>/launcher/<app>.token   the token of each app
//     <data>/launcher/trial         exists only while a build is tested, before it replaces the master
//     <data>/master.log             its log
//
// No name ends in .js or .json, because nodemon would restart the application.

import { readFileSync, realpathSync, rmSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../lib/abort.ts";
import { waitForFileLock } from "../../lib/files/file-lock.ts";
import { writeWholeSync } from "../../lib/files/whole-file.ts";
import { birthOf, isRunning, presenceOf, signalRecorded } from "../../lib/own-process.ts";
import type { RecordedProcess } from "../../lib/own-process.ts";
import { creationOf, killCreated } from "../../lib/platform/kernel.ts";
import { commandLine } from "../../lib/proc.ts";
import { version } from "../../lib/version.ts";
import type { Installation } from "../../master/installation.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { duration } from "../../text/format.ts";
import { holdersIn } from "../connection/local-masters.ts";
import { launcherDir } from "../connection/project.ts";

export interface Launched extends RecordedProcess {
  /** Replaces `pid` to ask that master to stop. */
  readonly stop?: number;
  /** Identifies the process on Windows, which reports no `birth`. */
  readonly created?: string | undefined;
  /** The real path of its data directory. A copy of the folder has the same record, but not this master. */
  readonly dir: string;
  readonly version: string;
  /** Absent in the records of 0.8.0. */
  readonly code?: Installation;
  readonly memoryBytes?: number | undefined;
}

export const launchedId = "m1";
export const pollMs = 20;
/** How long a master may take to exit after it has released its lock. */
const exitMs = 2_000;
/** Outside Linux, identifying a process runs `ps`, which is too slow for every poll. */
const identifyMs = 1_000;

/** The pid of the master that this process has started, which may not have taken its lock yet. */
let ownChild: number | undefined;
let identified: { key: string; at: number; presence: ReturnType<typeof presenceOf> } | undefined;

export function logFile(dataDir: string): string {
  return join(dataDir, "master.log");
}

/** @throws SkeinError `unreachable` if another launcher keeps the lock for too long */
export async function lockLauncher(dataDir: string): Promise<Disposable> {
  const file = join(launcherDir(dataDir), "lock");
  const lock = await waitForFileLock(file, { graceMs: limits.launchMs });
  if (lock.taken) return { [Symbol.dispose]: () => lock.release() };
  const message = `The master in ${dataDir} is still being started or stopped by ${lock.by}.`;
  throw new SkeinError("unreachable", message, { hint: "Try again, or stop that process." });
}

export function recordFile(dataDir: string): string {
  return join(launcherDir(dataDir), "master");
}

export function recordLaunched(
  dataDir: string,
  pid: number,
  more: Pick<Launched, "code" | "memoryBytes"> = {},
): void {
  const record: Launched = {
    pid,
    birth: birthOf(pid),
    created: creationOf(pid),
    dir: realpathSync.native(dataDir),
    version,
  };
  writeWholeSync(recordFile(dataDir), `${JSON.stringify({ ...record, ...more })}\n`);
  ownChild = pid;
}

/** The process may have exited since, and the pid is 0 if none is named. A copied or moved record does not count. */
export function readLaunched(dataDir: string): Launched | undefined {
  try {
    const record = JSON.parse(readLauncherFile(dataDir, "master") ?? "") as Launched | null;
    if (record?.dir !== realpathSync.native(dataDir)) return undefined;
    const isNamed = Number.isInteger(record.pid) && typeof record.birth === "string";
    return isNamed ? record : { ...record, pid: 0, birth: "" };
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export function readLauncherFile(dataDir: string, name: string): string | undefined {
  try {
    return readFileSync(join(launcherDir(dataDir), name), "utf8").trim();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Returns the launched master if it runs where this process can stop it. */
export function runningLaunched(dataDir: string): Launched | undefined {
  const record = readLaunched(dataDir);
  if (!record || !isRunning(record.pid)) return undefined;
  const presence = recentPresence(record);
  if (presence === "absent") return undefined;
  const runs = presence === "present" || record.pid === ownChild || holdsLock(record);
  return runs ? record : undefined;
}

function recentPresence(record: Launched) {
  const [key, at] = [`${record.pid} ${record.birth}`, performance.now()];
  if (identified?.key !== key || at - identified.at > identifyMs) {
    identified = { key, at, presence: presenceOfMaster(record) };
  }
  return identified.presence;
}

/**
 * Processes that started in the same clock tick have the same `birth`, so an edited pid could be mistaken for the master.
 */
function presenceOfMaster(record: Launched) {
  const presence = presenceOf(record);
  const isOther = presence === "present" && !commandLine(record.pid)?.includes(" --launched");
  return isOther ? "unknown" : presence;
}

function holdsLock({ dir, pid }: Launched): boolean {
  return holdersIn(dir).some((holder) => holder.id === launchedId && holder.pid === pid);
}

/** The caller holds the launcher's lock. */
export function stopLaunched(launched: Launched): Promise<void> {
  return presenceOfMaster(launched) === "present" ? stopBySignal(launched) : stopByRecord(launched);
}

/** The journal is crash-safe, so a master that hangs is killed. */
async function stopBySignal(launched: Launched): Promise<void> {
  const { pid } = launched;
  // After SIGTERM, it would wait for the applications to leave.
  for (const signal of ["SIGINT", "SIGKILL"] as const) {
    if (!signalRecorded(launched, signal)) return;
    if (await endsWithin(limits.launchedStopMs, () => isRunning(pid))) return;
  }
  throw unkillable(pid);
}

/**
 * Stops a master that cannot be identified, and so must not be signaled (M10). It watches its record, which only the
 * folder's owner can write. Version 0.8.0 does not know `stop`, but exits when the record no longer has its pid.
 * Windows has no signal for an orderly stop, so it always uses this method. It can still identify a hung master.
 */
async function stopByRecord(launched: Launched): Promise<void> {
  const { pid, ...rest } = launched;
  const file = recordFile(launched.dir);
  try {
    writeWholeSync(file, `${JSON.stringify({ ...rest, stop: pid })}\n`);
  } catch {
    // The disk may be full. Without a record, the master exits as it does when its folder is deleted.
    rmSync(file, { force: true });
  }
  const ends = () => endsWithin(limits.launchedStopMs, () => holdsLock(launched));
  if (!(await ends())) {
    if (!killCreated(pid, launched.created)) throw unidentified(pid);
    if (!(await ends())) throw unkillable(pid);
  }
  // Windows cannot delete the folder until the process has closed all its files.
  await endsWithin(exitMs, () => isRunning(pid));
}

async function endsWithin(ms: number, lasts: () => boolean): Promise<boolean> {
  for (const end = performance.now() + ms; lasts(); await delay(pollMs)) {
    if (performance.now() >= end) return false;
  }
  return true;
}

function unidentified(pid: number): SkeinError {
  const message = `The master (process ${pid}) did not stop within ${duration(limits.launchedStopMs)}. It was not killed, because this system cannot confirm which process has that id.`;
  return new SkeinError("conflict", message, {
    hint: "End the process that runs `master --launched` manually. Its jobs are safe.",
  });
}

function unkillable(pid: number): SkeinError {
  const message = `The master (process ${pid}) is still running ${duration(limits.launchedStopMs)} after it was killed.`;
  return new SkeinError("conflict", message, { hint: "Check whether its disk responds." });
}
