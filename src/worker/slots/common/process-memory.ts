// Measures the memory of processes from Linux's /proc, for limits, advice and reported usage alike.
//
// Only anonymous and shared memory counts. The kernel can drop the pages of a mapped file at any time, so a program
// that maps a large file does not need that much memory. A page that several processes share counts once.

import { readFile } from "node:fs/promises";
import { statFields } from "../../../lib/proc.ts";
import { readProc } from "./process-tree.ts";

export interface Resident {
  /** Anonymous and shared memory, including the pages that other processes have too. */
  readonly bytes: number;
  readonly sharedBytes: number;
  readonly fileBytes: number;
  /** The kernel's high-water mark, which includes mapped files. */
  readonly highestBytes: number;
}

/** PF_FORKNOEXEC. Only such a process can share anonymous pages with another. */
const forkedFlag = 0x40;
/** If at most this fraction of a sum may be counted twice, the page tables are not walked to correct it. */
const errorShareMax = 0.01;
/** After a measurement, wait this many times its duration, because a walk of 10 GiB can take 100 ms. */
export const restFactor = 4;

/** What the processes use together. It is 0 if nothing could be read. */
export async function memoryOf(pids: readonly number[]): Promise<number> {
  let [sum, forked, shared, sharedMost] = [0, 0, 0, 0];
  for (const pid of pids) {
    const { bytes = 0, sharedBytes = 0 } = residentOf(pid) ?? {};
    sum += bytes;
    shared += sharedBytes;
    sharedMost = Math.max(sharedMost, sharedBytes);
    if (pids.length > 1 && Number(statFields(pid)?.[6]) & forkedFlag) forked += bytes;
  }
  const countedTwiceMax = forked + shared - sharedMost;
  if (countedTwiceMax <= sum * errorShareMax) return sum;
  // When a process exits during a walk, the shares of those after it grow, and the total is too high. So measure twice.
  return Math.min(sum, await proportionalSum(pids), await proportionalSum(pids));
}

/** Undefined if the process has exited, or if there is no /proc. */
export function residentOf(pid: number): Resident | undefined {
  const status = readProc(`${pid}/status`);
  const resident = fieldBytes(status, "VmRSS");
  if (resident === undefined) return undefined;
  // gVisor reports only the total.
  const fileBytes = fieldBytes(status, "RssFile") ?? 0;
  return {
    bytes: resident - fileBytes,
    sharedBytes: fieldBytes(status, "RssShmem") ?? 0,
    fileBytes,
    highestBytes: fieldBytes(status, "VmHWM") ?? 0,
  };
}

/** Adds up proportional set sizes. The kernel walks the page tables for them, so they are read in another thread. */
async function proportionalSum(pids: readonly number[]): Promise<number> {
  let sum = 0;
  for (const pid of pids) {
    const rollup = await readFile(`/proc/${pid}/smaps_rollup`, "latin1").catch(() => "");
    const anonymous = fieldBytes(rollup, "Pss_Anon");
    // Before Linux 5.3 there is only a total that includes files. A setuid program shows nothing.
    sum +=
      anonymous === undefined
        ? Math.min(fieldBytes(rollup, "Pss") ?? Infinity, residentOf(pid)?.bytes ?? 0)
        : anonymous + (fieldBytes(rollup, "Pss_Shmem") ?? 0);
  }
  return sum;
}

function fieldBytes(text: string, name: string): number | undefined {
  const at = text.indexOf(`\n${name}:`);
  return at < 0 ? undefined : parseInt(text.slice(at + name.length + 2), 10) * 1_024;
}

/** A process that has fewer file pages than before, by this much, has unmapped a file or lost its pages. */
const unmappedBytesMin = 16 * 2 ** 20;

/** Measures the peak of one set of processes in repeated samples. */
export class PeakMeter {
  /** The most file pages that each process of the last sample has had. */
  #fileBytesMost = new Map<number, number>();

  /** The larger of what the processes use now, and the most that one of them has used. */
  async sample(pids: readonly number[]): Promise<number> {
    const highest = this.highestOf(pids);
    return Math.max(highest, await memoryOf(pids));
  }

  /** The high-water mark reveals a spike between two samples, as long as its share of files is known. */
  highestOf(pids: readonly number[]): number {
    const before = this.#fileBytesMost;
    this.#fileBytesMost = new Map();
    let highest = 0;
    for (const pid of pids) {
      const { bytes = 0, fileBytes = 0, highestBytes = 0 } = residentOf(pid) ?? {};
      const fileBytesMost = Math.max(fileBytes, before.get(pid) ?? 0);
      this.#fileBytesMost.set(pid, fileBytesMost);
      const hasUnmapped = fileBytesMost - fileBytes >= unmappedBytesMin;
      highest = Math.max(highest, bytes, hasUnmapped ? 0 : highestBytes - fileBytes);
    }
    return highest;
  }
}
