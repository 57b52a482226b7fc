/** Reads what processes use from /proc. */
import { readdirSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { statFields } from "../../src/lib/proc.ts";
import { readProc } from "../../src/worker/slots/common/process-tree.ts";
import { descendantsOf } from "../../test/processes/tools.ts";
import { total } from "./statistics.ts";

/** V8 collects the garbage of a start only once the process has been idle for several seconds. */
export const restMs = 11_000;

/** `Pss` divides a shared page among its users, so it can be added up. `Rss` suits a single process. `Anonymous` leaves out files. */
export function mibOf(pid: number, measure: "Pss" | "Rss" | "Anonymous"): number {
  const found = new RegExp(`^${measure}:\\s+(\\d+)`, "m").exec(readProc(`${pid}/smaps_rollup`));
  return Number(found?.[1] ?? 0) / 1_024;
}

/** The highest resident memory of a process since its start, or since `forgetPeak`. */
export function peakMibOf(pid: number): number {
  return Number(/^VmHWM:\s+(\d+)/m.exec(readProc(`${pid}/status`))?.[1]) / 1_024;
}

export function forgetPeak(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
}

/** The memory of these processes and their descendants. */
export function totalMibOf(pids: readonly number[]): number {
  return total(pids.flatMap(descendantsOf).map((pid) => mibOf(pid, "Pss")));
}

/** The CPU time of a process, in hundredths of a second. */
function ticksOf(pid: number): number {
  return total((statFields(pid) ?? []).slice(11, 13).map(Number));
}

function ticksOfEndedChildren(pid: number): number {
  return total((statFields(pid) ?? []).slice(13, 15).map(Number));
}

/** The CPU time and the bytes written to disk by these processes and their descendants, including ended ones. */
export function spentBy(pids: readonly number[]): { cpuMs: number; bytes: number } {
  const all = pids.flatMap(descendantsOf);
  return {
    cpuMs: 10 * total(all.map((pid) => ticksOf(pid) + ticksOfEndedChildren(pid))),
    bytes: total(all.map(bytesWrittenBy)),
  };
}

/**
 * `write_bytes` counts an entire folio of the page cache whenever a part of it becomes dirty. PostgreSQL fills a new
 * WAL segment with large writes, and each commit of 8 KiB then counts as 256 KiB. `wchar` has the bytes of its
 * write calls instead. That counter does not suit Node and Redis, which also write to sockets with those calls.
 */
function bytesWrittenBy(pid: number): number {
  const counter = readProc(`${pid}/comm`) === "postgres\n" ? "wchar" : "write_bytes";
  return Number(new RegExp(`^${counter}: (\\d+)`, "m").exec(readProc(`${pid}/io`))?.[1] ?? 0);
}

/**
 * The share of one core that idle processes and their descendants use. Ticks are too coarse for that, so this reads
 * each thread's nanoseconds. It misses a thread that ends meanwhile.
 */
export async function idleShareOf(pids: readonly number[], ms: number): Promise<number> {
  const nanosOf = (thread: string) => Number(readProc(`${thread}/schedstat`).split(" ")[0]);
  const observe = () => {
    const threads = pids.flatMap(descendantsOf).flatMap(threadsOf);
    return new Map(threads.map((thread) => [thread, nanosOf(thread)]));
  };
  const [began, before] = [performance.now(), observe()];
  await sleep(ms);
  const spent = [...observe()].map(([thread, nanos]) =>
    Math.max(0, nanos - (before.get(thread) ?? 0)),
  );
  return total(spent) / 1e6 / (performance.now() - began);
}

function threadsOf(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((id) => `${pid}/task/${id}`);
  } catch {
    return []; // The process has just ended.
  }
}

/** Waits until these processes use a tenth of a core at most, so that a snapshot does not slow the next side. */
export async function quiet(pids: readonly number[], boundMs = 10_000): Promise<void> {
  const all = pids.flatMap(descendantsOf);
  const ticks = () => total(all.map(ticksOf));
  for (let waitedMs = 0; waitedMs < boundMs; waitedMs += 200) {
    const before = ticks();
    await sleep(200);
    if (ticks() - before <= 2) return;
  }
}
