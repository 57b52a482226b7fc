/**
 * Cleans up the benchmark's processes, temporary directories and cgroups.
 *
 * - Signals go only to live child handles, so they can never hit a reused process id.
 * - Cleanup runs on every exit except SIGKILL.
 */
import type { ChildProcess } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const children = new Map<ChildProcess, NodeJS.Signals>();
const directories = new Set<string>();
const cgroups = new Set<string>();
let watching = false;

/** Registers a child for cleanup. `signal` stops it when there is no time for a graceful shutdown. */
export function keepChild(child: ChildProcess, signal: NodeJS.Signals): void {
  watchForTheEnd();
  children.set(child, signal);
  child.once("exit", () => children.delete(child));
}

export function makeTemporaryDirectory(label: string): string {
  watchForTheEnd();
  const directory = mkdtempSync(join(tmpdir(), `skein-bench-${label}-`));
  directories.add(directory);
  return directory;
}

function removeTemporaryDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
  directories.delete(directory);
}

/** Registers a cgroup for cleanup. Register its processes too, because only an empty cgroup can be removed. */
export function keepCgroup(folder: string): void {
  watchForTheEnd();
  cgroups.add(folder);
}

export function removeCgroup(folder: string): void {
  rmdirSync(folder);
  cgroups.delete(folder);
}

/** Sends `signal` to a child, then SIGKILL after `graceMs`. */
export async function stopChild(
  child: ChildProcess,
  signal: NodeJS.Signals,
  graceMs = 10_000,
): Promise<void> {
  if (!isAlive(child)) return;
  const exited = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  child.kill(signal);
  const timer = setTimeout(() => child.kill("SIGKILL"), graceMs);
  await exited;
  clearTimeout(timer);
}

function isAlive(child: ChildProcess): boolean {
  return child.pid !== undefined && child.exitCode === null && child.signalCode === null;
}

function watchForTheEnd(): void {
  if (watching) return;
  watching = true;
  process.once("exit", endEverything);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, function end() {
      // The listener stays until the end, because `timeout` sends its signal twice.
      endEverything();
      process.off(signal, end);
      // If no other listener handles the signal, raise it again for its default effect.
      if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
    });
  }
}

/** Synchronous: an `exit` listener gets no further turn of the event loop. */
function endEverything(): void {
  for (const [child, signal] of children) if (isAlive(child)) child.kill(signal);
  waitWhile(anyChildRuns, 3_000);
  for (const child of children.keys()) if (isAlive(child) && runs(child)) child.kill("SIGKILL");
  waitWhile(anyChildRuns, 500);
  for (const directory of directories) removeTemporaryDirectory(directory);
  for (const cgroup of cgroups) removeCgroup(cgroup);
}

function anyChildRuns(): boolean {
  return [...children.keys()].some(runs);
}

function waitWhile(condition: () => boolean, msMax: number): void {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  for (let waitedMs = 0; waitedMs < msMax && condition(); waitedMs += 20) {
    Atomics.wait(cell, 0, 0, 20);
  }
}

/** A child that ended is a zombie until the event loop turns, which here it never does again. */
function runs(child: ChildProcess): boolean {
  if (child.pid === undefined) return false;
  if (!existsSync("/proc/self/stat")) return isAlive(child);
  try {
    const stat = readFileSync(`/proc/${child.pid}/stat`, "utf8");
    return stat.slice(stat.lastIndexOf(")") + 2, stat.lastIndexOf(")") + 3) !== "Z";
  } catch {
    return false; // No such process: it has ended and was reaped.
  }
}
