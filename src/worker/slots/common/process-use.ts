// Reads the CPU time of a process and its descendants from Linux's /proc. Other platforms report nothing.

import { isLinux } from "../../../lib/platform.ts";
import { statFields } from "../../../lib/proc.ts";
import { treeOf } from "./process-tree.ts";

/** /proc counts in hundredths of a second on every architecture that Node supports. */
export const tickMs = 10;

/** The processor time of a process and its descendants, including those that have ended. */
export function cpuMsOf(root: number): number | undefined {
  if (!isLinux) return undefined;
  // utime, stime, cutime and cstime
  return msOf(treeOf(root).flatMap((pid) => statFields(pid)?.slice(11, 15) ?? []));
}

/** The processor time of the descendants of this process. Those that have ended always count. */
export function childrenCpuMs(withLiving: boolean): number | undefined {
  const ended = statFields("self")?.slice(13, 15);
  const living = withLiving ? treeOf(process.pid).slice(1) : [];
  return ended && msOf(ended.concat(living.flatMap((pid) => statFields(pid)?.slice(11, 15) ?? [])));
}

function msOf(ticks: readonly string[]): number {
  return ticks.reduce((sum, one) => sum + Number(one), 0) * tickMs;
}
