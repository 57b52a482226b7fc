/** Reads what processes use from /proc. */
import { setTimeout as sleep } from "node:timers/promises";
import { statFields } from "../src/lib/proc.ts";
import { readProc } from "../src/worker/slots/common/process-tree.ts";
import { descendantsOf } from "../test/processes/tools.ts";
import { total } from "./application.ts";

/** `Pss` divides a shared page among its users, so it can be added up. `Rss` suits a single process. */
export function mibOf(pid: number, measure: "Pss" | "Rss"): number {
  const found = new RegExp(`^${measure}:\\s+(\\d+)`, "m").exec(readProc(`${pid}/smaps_rollup`));
  return Number(found?.[1] ?? 0) / 1_024;
}

/** These processes with all their descendants. */
export function usageOf(pids: readonly number[]): { processes: number; mib: number } {
  const all = pids.flatMap(descendantsOf);
  return { processes: all.length, mib: total(all.map((pid) => mibOf(pid, "Pss"))) };
}

/** The CPU time of a process, or of a thread as "PID/task/ID", in hundredths of a second. */
export function ticksOf(path: number | string): number {
  return total((statFields(path) ?? []).slice(11, 13).map(Number));
}

export function ticksOfEndedChildren(pid: number): number {
  return total((statFields(pid) ?? []).slice(13, 15).map(Number));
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
