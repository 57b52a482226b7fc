// The master that a launcher has started: its record in the data directory, and how to stop it (M7).
//
//     <data>/launcher/lock          held while a process starts or stops the folder's master
//     <data>/launcher/master        the record of the last master that a launcher started
//     <data>/launcher/port          its port, which the next one tries first
//     <data>/launcher/<app>.token   the token of each app
//     <data>/master.log             its log
//
// No name ends in .js or .json, because nodemon would restart the application.

import { readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../../lib/abort.ts";
import { waitForFileLock } from "../../lib/files/file-lock.ts";
import { writeWholeSync } from "../../lib/files/whole-file.ts";
import { bootId, pidNamespace, startTime, statFields } from "../../lib/proc.ts";
import { version } from "../../lib/version.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { duration } from "../../protocol/text.ts";
import { launcherDir } from "../connection/project.ts";

export interface Launched {
  readonly pid: number;
  /** Tells the process from any other with its pid: a later one, or one in another container. */
  readonly birth: string;
  /** The real path of its data directory. A copy of the folder has the same record, but not this master. */
  readonly dir: string;
  readonly version: string;
}

export const launchedId = "m1";
export const lookMs = 20;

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

export function recordLaunched(dataDir: string, pid: number): void {
  const record: Launched = { pid, birth: birthOf(pid), dir: realpathSync.native(dataDir), version };
  writeWholeSync(recordFile(dataDir), `${JSON.stringify(record)}\n`);
}

/** The process may have exited since. A record that was copied or moved here does not count. */
export function readLaunched(dataDir: string): Launched | undefined {
  try {
    const record = JSON.parse(readLauncherFile(dataDir, "master") ?? "") as Launched;
    return record.dir === realpathSync.native(dataDir) ? record : undefined;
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

/** Returns the launched master if it runs where this process can signal it. */
export function runningLaunched(dataDir: string): Launched | undefined {
  const record = readLaunched(dataDir);
  return record && isRunning(record.pid) && birthOf(record.pid) === record.birth
    ? record
    : undefined;
}

/** A zombie does not count. In a container without an init process, nobody collects a detached master. */
export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0) && statFields(pid)?.[0] !== "Z";
  } catch {
    return false; // The pid is free, or another user has it now.
  }
}

function birthOf(pid: number): string {
  // Outside Linux it is a date from `ps`, and the application's time zone may differ from the terminal's.
  const started = startTime(pid, { ...process.env, TZ: "UTC", LC_ALL: "C" });
  return [bootId(), pidNamespace(), started].join(" ");
}

/** The caller holds the launcher's lock. The journal is safe at any moment, so a master that hangs is killed. */
export async function stopLaunched({ pid }: Launched): Promise<void> {
  // After SIGTERM, it would wait for the applications to leave.
  for (const signal of ["SIGINT", "SIGKILL"]) {
    try {
      process.kill(pid, signal);
    } catch {
      return; // It has just exited.
    }
    const end = performance.now() + limits.launchedStopMs;
    while (isRunning(pid) && performance.now() < end) await delay(lookMs);
    if (!isRunning(pid)) return;
  }
  const message = `The master (process ${pid}) is still running ${duration(limits.launchedStopMs)} after it was killed.`;
  throw new SkeinError("conflict", message, { hint: "Check whether its disk responds." });
}
