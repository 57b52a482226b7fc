// Measures the CPU time and peak memory of the attempts that have a slot alone for 100 ms.
//
// - It is unknown at the start whether an attempt will be long. So short attempts share one reading of the counters,
//   and a long attempt may be charged for the few milliseconds before it.
// - A function's peak is reset only when it was reported. So a `setup` counts even if its own attempt was short.
// - The kernel forgets the peak of a process that exits, so the watchdog thread samples commands and children.

import { writeFileSync } from "node:fs";
import { mayHaveChildren, statFields } from "../../../lib/proc.ts";
import { measuredFromMs } from "../../../protocol/compute/advice.ts";
import { PeakMeter, restFactor } from "../common/process-memory.ts";
import { cookieName, StrayFinder, treeOf } from "../common/process-tree.ts";
import { childrenCpuMs } from "../common/process-use.ts";
import { cell } from "../common/rows.ts";
import type { SlotUsed } from "../common/wire.ts";

const readingMs = 20;

/** The main thread's part. */
export class UseMeter {
  runsCommands = false;
  /** An attempt that starts after this time needs a new reading. */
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
    const peakKiB = Math.max(sampled, new PeakMeter().highestOf([process.pid]) / 1_024);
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
/** A scan reads all of /proc, so short attempts do without it. */
const strayScanMs = 500;

/** The watchdog thread's part. */
export class PeakSampler {
  readonly #cells: Int32Array;
  readonly #strays = new StrayFinder();
  #meter = new PeakMeter();
  #isSampling = false;
  /** These are ages of the running attempt. */
  #firstMs = 0;
  #dueMs = 0;
  #scannedMs = 0;

  constructor(cells: Int32Array) {
    this.#cells = cells;
  }

  /** Call this often, with the running attempt and its age. */
  poll(seq: number, ageMs: number): void {
    const cells = this.#cells;
    const isNew = Atomics.load(cells, cell.peakSeq) !== seq;
    if (this.#isSampling || ageMs < (isNew ? sampleMs.least : this.#dueMs)) return;
    const root = Atomics.load(cells, cell.measured) || Atomics.load(cells, cell.group);
    if (root === 0) return;
    if (isNew) {
      // A command may have waited long for its files.
      this.#firstMs = this.#scannedMs = ageMs;
      this.#meter = new PeakMeter();
      Atomics.store(cells, cell.peakKiB, 0);
      Atomics.store(cells, cell.peakSeq, seq);
    }
    void this.#sample(root, ageMs);
  }

  async #sample(root: number, ageMs: number): Promise<void> {
    this.#isSampling = true;
    if (ageMs >= this.#scannedMs + strayScanMs) {
      this.#scannedMs = ageMs;
      await this.#strays.scan();
    }
    const startedAt = performance.now();
    const kiB = (await this.#meter.sample(this.#processesOf(root))) / 1_024;
    const before = Atomics.load(this.#cells, cell.peakKiB);
    Atomics.store(this.#cells, cell.peakKiB, Math.min(2 ** 31 - 1, Math.max(before, kiB)));
    // With this interval, the peak of memory that grows steadily until the exit is underestimated by at most 5%.
    const usualMs = Math.min(sampleMs.most, Math.max(sampleMs.least, (ageMs - this.#firstMs) / 20));
    this.#dueMs = ageMs + Math.max(usualMs, (performance.now() - startedAt) * (1 + restFactor));
    this.#isSampling = false;
  }

  /** The slot's processes as of the last scan, including those that have lost their parents. */
  get marked(): number[] {
    return this.#strays.of(process.env[cookieName] ?? "0", 0);
  }

  #processesOf(root: number): number[] {
    // A slot has a dozen threads, but starts processes from the first.
    const tree = root !== process.pid || mayHaveChildren(root) ? treeOf(root) : [root];
    if (this.#scannedMs === this.#firstMs) return tree;
    const strays = this.#strays.of(process.env[cookieName] ?? "0", Number(statFields("self")?.[2]));
    return [...new Set([...tree, ...strays])];
  }
}
