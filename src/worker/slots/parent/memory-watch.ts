// Enforces the memory limits of slots. V8 limits its own heap with --max-old-space-size, but buffers, native
// code, and child processes must be measured from outside. This works only on Linux. Elsewhere, only the heap
// is limited.

import { readFileSync } from "node:fs";
import type { Clock } from "../../../lib/clock.ts";
import { pageBytes, statFields } from "../../../lib/proc.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { listPids, sliceSize } from "../common/process-tree.ts";

const lookMs = 500;
const page = pageBytes();
const mib = 1_048_576;

export interface WatchedSlot {
  readonly limitMiB: number;
  /** Process groups whose memory counts. */
  groups(): readonly number[];
  onSampled?(bytes: number): void;
  onExceeded(usedMiB: number): void;
}

export class MemoryWatch {
  readonly #clock: Clock;
  readonly #watched = new Set<WatchedSlot>();
  #looking = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(watched: WatchedSlot): void {
    if (process.platform !== "linux") return;
    this.#watched.add(watched);
    this.#lookLater();
  }

  remove(watched: WatchedSlot): void {
    this.#watched.delete(watched);
  }

  #lookLater(): void {
    if (this.#looking || this.#watched.size === 0) return;
    this.#looking = true;
    this.#clock.after(lookMs, () => {
      void this.#look().then(() => {
        this.#looking = false;
        this.#lookLater();
      });
    });
  }

  async #look(): Promise<void> {
    const usage = await groupUsage();
    for (const watched of this.#watched) {
      let bytes = 0;
      for (const group of watched.groups()) bytes += usage.get(group) ?? 0;
      watched.onSampled?.(bytes);
      if (bytes > watched.limitMiB * mib) watched.onExceeded(Math.ceil(bytes / mib));
    }
  }
}

/** Bytes of memory by process group. Pages shared within a group are counted once, roughly. */
export async function groupUsage(): Promise<Map<number, number>> {
  const own = new Map<number, number>();
  const shared = new Map<number, number>();
  const pids = listPids();
  for (const [i, pid] of pids.entries()) {
    if (i % sliceSize === sliceSize - 1) await new Promise((resolve) => setImmediate(resolve));
    const group = Number(statFields(pid)?.[2]);
    // This process entered the container from outside and is not in a slot's group.
    if (group === 0) continue;
    const usage = usageOf(pid);
    if (!usage) continue;
    own.set(group, (own.get(group) ?? 0) + usage.own);
    shared.set(group, Math.max(shared.get(group) ?? 0, usage.shared));
  }
  for (const [group, bytes] of shared) own.set(group, (own.get(group) ?? 0) + bytes);
  return own;
}

/** The resident bytes of one process. Undefined if it has exited, or if there is no /proc. */
export function usageOf(pid: number | string): { own: number; shared: number } | undefined {
  try {
    const pages = readFileSync(`/proc/${pid}/statm`, "latin1").split(" ");
    const [, resident = 0, shared = 0] = pages.map(Number);
    return { own: (resident - shared) * page, shared: shared * page };
  } catch {
    return undefined;
  }
}

/** An idle slot has up to 100 MiB resident, nearly half of it Node's own binary. */
const functionMiBMin = 150;

export function memoryLimitMiB({ needs, code }: JobDescriptor): number | undefined {
  const { memory } = needs.amounts;
  const least = code.kind === "command" ? 1 : functionMiBMin;
  return memory === undefined ? undefined : Math.max(least, Math.floor(memory / 1_000));
}
