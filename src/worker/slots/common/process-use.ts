// Reads the resource usage of a process and its descendants from Linux's /proc. Other platforms report nothing.

import { mayHaveChildren, statFields } from "../../../lib/proc.ts";
import { readProc, treeOf } from "./process-tree.ts";

/** /proc counts in hundredths of a second on every architecture that Node supports. */
const tickMs = 10;

/** The processor time of a process and its descendants, including those that have ended. */
export function cpuMsOf(root: number): number | undefined {
  if (process.platform !== "linux") return undefined;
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

/**
 * The larger of what a process and its descendants hold now, and the most that one of them has held. Shared pages
 * count once, as they do for the limit. It is 0 if nothing could be read.
 */
export function peakKiBOf(root: number): number {
  let [own, shared, highest] = [0, 0, 0];
  // A slot has a dozen threads, but starts processes from the first.
  for (const pid of root !== process.pid || mayHaveChildren(root) ? treeOf(root) : [root]) {
    const found = /VmHWM:\s*(\d+).*VmRSS:\s*(\d+).*RssAnon:\s*(\d+)/s.exec(
      readProc(`${pid}/status`),
    );
    const [, most = 0, resident = 0, anonymous = 0] = found?.map(Number) ?? [];
    own += anonymous;
    shared = Math.max(shared, resident - anonymous);
    highest = Math.max(highest, most);
  }
  return Math.max(own + shared, highest);
}
