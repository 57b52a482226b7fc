// Measures what all slots use together, and what each shared slot uses, for the worker's load. It needs Linux.

import { existsSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { IdleBackoff, onNextTick } from "../../../lib/deadline.ts";
import { type Measured, mergeSamples, samplesMax } from "../../../protocol/compute/slot-samples.ts";
import type { SlotSample } from "../../../protocol/compute/slot-samples.ts";
import type { WorkerLoad } from "../../../protocol/messages.ts";
import { memoryOf, PeakMeter, restFactor } from "../common/process-memory.ts";
import { readProc, treeOf } from "../common/process-tree.ts";
import { childrenCpuMs, cpuMsOf } from "../common/process-use.ts";

/** A poll takes up to half a millisecond for each slot, so many slots are polled less often. */
const pollMs = { least: 2_000, perSlot: 50, idle: 20_000 };
/** A worker without attempts is idle if its slots use less than this, in thousandths of a core. */
const idleCpuMax = 20;
const childrenFile = `${process.pid}/task/${process.pid}/children`;

export interface UseWatchOptions {
  /** There is a sum only if the worker owns its process, because otherwise not all children are its slots. */
  readonly ownsProcess: boolean | undefined;
  readonly hasAttempts: () => boolean;
  readonly onSamples: () => void;
}

interface Reading {
  readonly at: number;
  readonly cpuMs: number;
}

interface SharedSlotUse {
  readonly key: string;
  readonly count: () => number;
  readonly peak: PeakMeter;
  before?: Reading & { readonly attempts: number };
}

export class UseWatch {
  readonly #clock: Clock;
  readonly #shared = new Map<number, SharedSlotUse>();
  readonly #samples = new Map<string, SlotSample>();
  #before: Reading | undefined;
  #measured: Measured | undefined;
  #timer: CancelTimer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start({ ownsProcess, hasAttempts, onSamples }: UseWatchOptions): void {
    const backoff = new IdleBackoff(this.#clock, pollMs.idle);
    const poll = async () => {
      if (hasAttempts() || (this.#measured?.cpu ?? 0) >= idleCpuMax) backoff.reset();
      if (!backoff.isDue) {
        this.#timer = onNextTick(this.#clock, pollMs.least, () => void poll());
        return;
      }
      backoff.polled();
      const startedAt = this.#clock.now();
      for (const [pid, slot] of this.#shared) {
        await this.#sample(pid, slot);
        await setImmediate();
      }
      if (ownsProcess) await this.#sum();
      if (!this.#timer) return;
      if (this.#samples.size > 0) onSamples();
      const restMs = (this.#clock.now() - startedAt) * restFactor;
      const ms = Math.max(pollMs.least, children().length * pollMs.perSlot, restMs);
      this.#timer = this.#clock.after(ms, () => void poll());
    };
    if (existsSync(`/proc/${childrenFile}`)) this.#timer = this.#clock.after(0, () => void poll());
  }

  stop(): void {
    this.#timer?.();
    this.#timer = undefined;
  }

  /** `count` returns the attempts in the slot. */
  add(pid: number, key: string, count: () => number): void {
    this.#shared.set(pid, { key, count, peak: new PeakMeter() });
  }

  remove(pid: number, ranOutOfMemory: boolean): void {
    const key = this.#shared.get(pid)?.key;
    this.#shared.delete(pid);
    if (key && ranOutOfMemory)
      this.#keep({ key, attempts: 0, cores: 0, bytes: 0, peakBytes: 0, ranOutOfMemory });
  }

  /** Each sample is returned once. */
  takeLoad(): Pick<WorkerLoad, "measured" | "shared"> {
    const shared = [...this.#samples.values()];
    this.#samples.clear();
    return {
      ...(this.#measured && { measured: this.#measured }),
      ...(shared.length > 0 && { shared }),
    };
  }

  async #sample(pid: number, slot: SharedSlotUse): Promise<void> {
    const { key, before } = slot;
    const now = { at: this.#clock.now(), cpuMs: cpuMsOf(pid) ?? 0, attempts: slot.count() };
    slot.before = now;
    const [cores, bytes] = [coresBetween(before, now), await slot.peak.sample(treeOf(pid))];
    // Attempts that started or ended between the readings did not run for the entire interval.
    const attempts = Math.min(now.attempts, before?.attempts ?? 0);
    if (cores === undefined || bytes === 0 || !before?.attempts) return;
    this.#keep({ key, attempts, cores, bytes, peakBytes: bytes, ranOutOfMemory: false });
  }

  #keep(sample: SlotSample): void {
    const kept = this.#samples.get(sample.key);
    if (kept || this.#samples.size < samplesMax)
      this.#samples.set(sample.key, mergeSamples(sample, kept));
  }

  async #sum(): Promise<void> {
    let bytes = 0;
    for (const child of children()) {
      bytes += await memoryOf(treeOf(child));
      await setImmediate();
    }
    // The CPU times are read last, because measuring memory can take long.
    const times = new Map<number, number | undefined>();
    for (const child of children()) {
      times.set(child, cpuMsOf(child));
      await setImmediate();
    }
    // A child that has exited meanwhile counts among the ended ones, and must not count twice.
    const cpuMs = children().reduce(
      (sum, pid) => sum + (times.get(pid) ?? 0),
      childrenCpuMs(false) ?? 0,
    );
    const now = { at: this.#clock.now(), cpuMs };
    const cores = coresBetween(this.#before, now);
    this.#before = now;
    if (cores === undefined) return;
    this.#measured = {
      cpu: Math.round(cores * 1_000),
      memory: Math.round(bytes / 2 ** 20) * 1_000,
    };
  }
}

function children(): number[] {
  return readProc(childrenFile).match(/\d+/g)?.map(Number) ?? [];
}

/** The CPU time decreases when a process is orphaned, in which case the sample is discarded. */
function coresBetween(before: Reading | undefined, now: Reading): number | undefined {
  return before && now.cpuMs >= before.cpuMs
    ? (now.cpuMs - before.cpuMs) / (now.at - before.at)
    : undefined;
}
