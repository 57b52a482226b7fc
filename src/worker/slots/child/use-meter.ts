// Measures the CPU time and peak memory of the attempts that have a slot alone for 100 ms.
//
// - Nobody knows at its start that an attempt will be long. So short attempts share one reading of the counters,
//   and a long one may be charged for the few milliseconds before it.
// - A function's peak is reset only when it was reported. So a `setup` counts even if its own attempt was short.
// - The kernel forgets the peak of a process that exits, so the watchdog thread samples commands and children.

import { writeFileSync } from "node:fs";
import { mayHaveChildren } from "../../../lib/proc.ts";
import { measuredFromMs } from "../../../protocol/compute/advice.ts";
import { childrenCpuMs, peakKiBOf } from "../common/process-use.ts";
import { cell } from "../common/rows.ts";
import type { SlotUsed } from "../common/wire.ts";

const readingMs = 20;

/** The main thread's part. */
export class UseMeter {
  runsCommands = false;
  /** An attempt that starts from then on needs a new reading. */
  staleAt = 0;
  readonly #cells: Int32Array;
  #cpuMs: number | undefined;
  #isPeakOld = false;

  constructor(cells: Int32Array) {
    this.#cells = cells;
  }

  read(now: number): void {
    const hasChildren = !this.runsCommands && mayHaveChildren(process.pid);
    // A tree of processes, such as a browser, takes much longer to read.
    this.staleAt = now + (hasChildren ? measuredFromMs : readingMs);
    this.#cpuMs = childrenCpuMs(hasChildren);
    if (this.runsCommands) return;
    const { user, system } = process.cpuUsage();
    this.#cpuMs = (this.#cpuMs ?? 0) + (user + system) / 1_000;
  }

  ended(seq: number, runMs: number): SlotUsed {
    const before = this.#cpuMs;
    this.read(performance.now());
    const cpuMs = (this.#cpuMs ?? NaN) - (before ?? NaN);
    const isSampled = Atomics.load(this.#cells, cell.peakSeq) === seq;
    const sampled = isSampled ? Atomics.load(this.#cells, cell.peakKiB) : 0;
    const peakKiB = this.runsCommands ? sampled : this.#takeOwnPeak(sampled);
    return { kind: "used", seq, runMs, cpuMs, peakBytes: peakKiB * 1_024 };
  }

  #takeOwnPeak(sampled: number): number {
    if (this.#isPeakOld) return 0;
    const peakKiB = Math.max(sampled, peakKiBOf(process.pid));
    try {
      writeFileSync("/proc/self/clear_refs", "5");
    } catch {
      // This system cannot reset the peak, so it says nothing about later attempts.
      this.#isPeakOld = true;
    }
    return peakKiB;
  }
}

const sampleMs = { least: 40, most: 500 };

/** The watchdog thread's part. It calls the result with the running attempt and its age. */
export function peakSampler(cells: Int32Array): (seq: number, ageMs: number) => void {
  let dueMs = 0;
  let firstMs = 0;
  return (seq, ageMs) => {
    const isNew = Atomics.load(cells, cell.peakSeq) !== seq;
    if (ageMs < (isNew ? sampleMs.least : dueMs)) return;
    const root = Atomics.load(cells, cell.measured) || Atomics.load(cells, cell.group);
    if (root === 0) return;
    // A command may have waited long for its files.
    if (isNew) firstMs = ageMs;
    // Memory that grows evenly until the exit is then missed by a twentieth at most.
    dueMs = ageMs + Math.min(sampleMs.most, Math.max(sampleMs.least, (ageMs - firstMs) / 20));
    const before = isNew ? 0 : Atomics.load(cells, cell.peakKiB);
    Atomics.store(cells, cell.peakKiB, Math.min(2 ** 31 - 1, Math.max(before, peakKiBOf(root))));
    Atomics.store(cells, cell.peakSeq, seq);
  };
}
