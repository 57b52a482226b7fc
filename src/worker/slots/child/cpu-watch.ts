// Decides, in a slot's watchdog thread, whether the running attempt uses the CPU. That counts as progress.
//
// An attempt uses the CPU if its processes take a few percent of a core, which is more than timers and polling loops
// do. A busy machine may give it less than that, so it also counts while one of its threads is runnable at every poll.
// Skein's own work is left out: this thread, and the slot of a command unless it is moving the command's files.
//
// Without Linux's /proc, the attempt always counts as using the CPU, because a false alarm is worse than none.

import { ownThreadId, statFields } from "../../../lib/proc.ts";
import { threadsOf, treeOf } from "../common/process-tree.ts";
import { tickMs } from "../common/process-use.ts";

const pollMs = 2_000;
/** Using this much CPU time within the window counts as work. It is 3% of a core. */
const workMs = 180;
const windowMs = 6_000;
/** On a busy machine, even a polling loop is runnable at some polls. */
const runnablePollsMin = 5;

export interface CpuReading {
  /** The CPU time of each process, including its children that have ended. */
  readonly cpuMs: ReadonlyMap<number, number>;
  readonly isRunnable: boolean;
}

/** Judges the readings of one attempt. */
export class CpuWatch {
  #polledMs = 0;
  #before: CpuReading["cpuMs"] | undefined;
  #windowFromMs = 0;
  #usedMs = 0;
  #runnablePolls = 0;

  /** Call this often, with the attempt's age. Returns true if it has used the CPU lately. */
  poll(ageMs: number, read: () => CpuReading | undefined): boolean {
    if (ageMs < this.#polledMs + pollMs) return false;
    this.#polledMs = ageMs;
    const reading = read();
    if (!reading) return true;
    const before = this.#before;
    this.#before = reading.cpuMs;
    for (const [pid, ms] of before ? reading.cpuMs : [])
      this.#usedMs += Math.max(0, ms - (before?.get(pid) ?? 0));
    this.#runnablePolls = reading.isRunnable ? this.#runnablePolls + 1 : 0;
    const hasWorked = this.#usedMs >= workMs;
    if (hasWorked || !before || ageMs >= this.#windowFromMs + windowMs) {
      this.#windowFromMs = ageMs;
      this.#usedMs = 0;
    }
    return hasWorked || this.#runnablePolls >= runnablePollsMin;
  }
}

/** Reads the descendants of this process, and these strays. Returns undefined where that is impossible. */
export function readCpu(strays: readonly number[], countsSlot: boolean): CpuReading | undefined {
  const ownThread = ownThreadId();
  const watchdog = ownThread && statFields(`self/task/${ownThread}`);
  if (!watchdog) return undefined;
  const cpuMs = new Map<number, number>();
  let isRunnable = false;
  for (const pid of new Set([...treeOf(process.pid), ...strays])) {
    const stat = statFields(pid);
    if (!stat) continue;
    const isSlot = pid === process.pid;
    const isCounted = countsSlot || !isSlot;
    const ownMs = isCounted
      ? msAt(stat, utimeField) - (isSlot ? msAt(watchdog, utimeField) : 0)
      : 0;
    cpuMs.set(pid, ownMs + msAt(stat, cutimeField));
    const runs = (thread: number) =>
      thread !== ownThread && statFields(`${pid}/task/${thread}`)?.[0] === "R";
    isRunnable ||= isCounted && threadsOf(pid).some(runs);
  }
  return { cpuMs, isRunnable };
}

/** The positions of utime and cutime. Each is followed by the corresponding system time. */
const utimeField = 11;
const cutimeField = 13;

function msAt(stat: readonly string[], at: number): number {
  return (Number(stat[at]) + Number(stat[at + 1])) * tickMs;
}
