// Measures this machine's total and free resources.

import { statfs } from "node:fs/promises";
import { type Capacity, usable } from "../lib/capacity.ts";
import type { CancelTimer, Clock } from "../lib/clock.ts";
import { onNextTick } from "../lib/deadline.ts";
import type { Log } from "../lib/log.ts";
import { firstProgram } from "../lib/proc.ts";
import type { WorkerLoad } from "../protocol/messages.ts";
import type { Amounts } from "../protocol/model.ts";

const mib = 1024 * 1024;
/** The rest is for the system and for this worker itself. */
const memoryShare = 0.8;
const pollMs = 5_000;

/** Offers all usable processors and 80% of the memory, unless the operator overrides them. */
export function detectAmounts(said: Amounts = {}, capacity?: Capacity): Amounts {
  const { cpus, memoryBytes } = usable(capacity);
  const memoryMiB = Math.floor((memoryBytes / mib) * memoryShare);
  return { cpu: Math.floor(cpus * 1_000), memory: memoryMiB * 1_000, ...said };
}

/** Orphaned processes remain zombies until process 1 reaps them, and Node does not reap them. */
export function warnWithoutInit(log: Log, first = firstProgram()): void {
  if (first !== "node") return;
  const whose = process.pid === 1 ? "this worker is PID 1" : "PID 1 is node";
  log.warn(
    `${whose}: orphaned processes will accumulate as zombies; start the container with --init`,
  );
}

/** Polls the free disk space so that `free` is cheap. */
export class MachineMonitor {
  readonly #folder: string;
  readonly #clock: Clock;
  #diskFreeBytes = 0;
  #timer: CancelTimer | undefined;
  #stopped = false;

  constructor(folder: string, clock: Clock) {
    this.#folder = folder;
    this.#clock = clock;
  }

  async start(): Promise<void> {
    try {
      const { bavail, bsize } = await statfs(this.#folder);
      this.#diskFreeBytes = bavail * bsize;
    } catch {
      // The value is only informational, so keep the last one.
    }
    if (!this.#stopped) this.#timer = onNextTick(this.#clock, pollMs, () => void this.start());
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.();
  }

  free(): Pick<WorkerLoad, "memoryFreeMiB" | "diskFreeBytes"> {
    return {
      memoryFreeMiB: Math.floor(process.availableMemory() / mib),
      diskFreeBytes: this.#diskFreeBytes,
    };
  }
}
