/** Reads and collects the heaps of Node processes that were started with `probeEnv`. */
import { existsSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { runnableFile } from "../../src/lib/thread.ts";
import { descendantsOf, until } from "../../test/processes/tools.ts";
import { makeTemporaryDirectory } from "./cleanup.ts";
import type { Heaps } from "./heap-probe.ts";

/** V8 keeps the pages of a thread that has ended, such as that of a snapshot, for 8 s. */
const releaseMs = 10_000;

let answers: string | undefined;

export function probeEnv(): Record<string, string> {
  const probe = pathToFileURL(runnableFile(new URL("./heap-probe.ts", import.meta.url)));
  return {
    NODE_OPTIONS: `--import=${probe.href}`,
    BENCH_HEAPS: (answers ??= makeTemporaryDirectory("heaps")),
  };
}

/** Forces a full collection in every thread of the Node programs among these processes and their descendants. */
export async function collectGarbage(pids: readonly number[]): Promise<void> {
  for (const pid of pids.flatMap(descendantsOf).filter(isNode)) await ask(pid, "SIGURG");
  await sleep(releaseMs);
}

export function heapsOf(pid: number): Promise<Heaps> {
  return ask(pid, "SIGWINCH");
}

function isNode(pid: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/exe`) === process.execPath;
  } catch {
    return false; // It has just ended, or it is a database that runs as another user.
  }
}

async function ask(pid: number, signal: NodeJS.Signals): Promise<Heaps> {
  const file = join(answers ?? "", String(pid));
  rmSync(file, { force: true });
  process.kill(pid, signal);
  await until(() => existsSync(file));
  return JSON.parse(readFileSync(file, "utf8"));
}
