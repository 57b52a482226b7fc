// Enforces the memory limits of slots, and keeps their sum within the worker's container. V8 limits its own heap with
// --max-old-space-size, but buffers, native code, and child processes must be measured from outside. This works only
// on Linux. Elsewhere, only the heap is limited.

import type { ContainerMemory } from "../../../lib/capacity.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { isLinux } from "../../../lib/platform.ts";
import { statFields } from "../../../lib/proc.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { endReasons, type EndReason } from "../../../protocol/model.ts";
import { memoryOf, restFactor } from "../common/process-memory.ts";
import { listPids, sliceSize, StrayFinder, treeOf } from "../common/process-tree.ts";
import { hasOutgrown, isCritical, nextPollMs, slotToEnd } from "./memory-pressure.ts";

const pollMs = 500;
const mib = 1_048_576;
/** A process that the kernel has killed has exited, and its memory is free, within this time. */
const killMs = 2_000;
/** Masters of 0.11.0 do not know the end reason `evicted`. */
export const evictionLevel = 12;
const remedy = "Reserve what it needs (needs.memory), or give the worker more memory";

export type ReadContainer = () => ContainerMemory | undefined;

export interface WatchedSlot {
  /** Without a limit, the slot is measured only when the container is nearly full. */
  readonly limitMiB: number | undefined;
  /** What a slot without a limit has reserved. */
  readonly reservedMiB?: number | undefined;
  /** Unless this is set, the slot's task is blamed whenever it is killed to free the container's memory. */
  readonly mayBeEvicted?: boolean;
  isIdle?(): boolean;
  slot(): { readonly pid: number | undefined; readonly cookie: string };
  /** The process group whose memory counts, along with its descendants and the slot's strays. 0 means none. */
  group(): number;
  onSampled?(bytes: number): void;
  /** `usage` completes the words "it used". */
  onExceeded(usage: string, reason: EndReason): void;
}

export class MemoryWatch {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #container: ReadContainer | undefined;
  readonly #watched = new Set<WatchedSlot>();
  readonly #limited = new Set<WatchedSlot>();
  /** When each slot may be measured again. A slot that takes long to measure must not delay the others. */
  readonly #dueAt = new WeakMap<WatchedSlot, number>();
  readonly #strays = new StrayFinder();
  #isPolling = false;
  #hasWarned = false;
  /** Set while the container is being watched. */
  #cancelCheck: CancelTimer | undefined;
  /** The kernel's count of kills, and when it was last seen to rise. */
  #kills: { readonly count: number; readonly at: number } | undefined;

  /** `container` is undefined if the worker's memory has no limit but the machine's. */
  constructor(clock: Clock, log: Log, container: ReadContainer | undefined) {
    this.#clock = clock;
    this.#log = log;
    this.#container = container;
  }

  add(watched: WatchedSlot): void {
    this.#watched.add(watched);
    if (!this.#cancelCheck) this.#checkLater(this.#read());
    if (watched.limitMiB === undefined) return;
    if (!isLinux) return this.#warnOnce();
    this.#limited.add(watched);
    this.#pollLater();
  }

  remove(watched: WatchedSlot): void {
    this.#watched.delete(watched);
    this.#limited.delete(watched);
    if (this.#watched.size > 0) return;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  #warnOnce(): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#log.warn(
      "needs.memory is enforced only on Linux; this worker limits only the heap of functions",
    );
  }

  #pollLater(): void {
    if (this.#isPolling || this.#limited.size === 0) return;
    this.#isPolling = true;
    this.#clock.after(pollMs, () => {
      void this.#poll().then(() => {
        this.#isPolling = false;
        this.#pollLater();
      });
    });
  }

  async #poll(): Promise<void> {
    await this.#strays.scan();
    const table = await readProcessTable();
    for (const watched of this.#limited) {
      if (this.#clock.now() >= (this.#dueAt.get(watched) ?? 0)) void this.#measure(watched, table);
    }
  }

  async #measure(watched: WatchedSlot, table: ProcessTable): Promise<void> {
    const { limitMiB = Infinity } = watched;
    const group = watched.group();
    const startedAt = this.#clock.now();
    this.#dueAt.set(watched, Infinity);
    const bytes = await memoryOf(this.#pidsOf(watched, group, table));
    const now = this.#clock.now();
    this.#dueAt.set(watched, now + (now - startedAt) * restFactor);
    if (!this.#stillRuns(watched, group)) return;
    watched.onSampled?.(bytes);
    if (bytes <= limitMiB * mib) return;
    watched.onExceeded(
      `${Math.ceil(bytes / mib)} MiB, more than its ${limitMiB} MiB (needs.memory)`,
      endReasons.outOfMemory,
    );
  }

  #pidsOf(watched: WatchedSlot, group: number, { groups, children }: ProcessTable): number[] {
    // A process that entered the container from outside also has the group 0.
    if (group === 0) return [];
    const { pid = 0, cookie } = watched.slot();
    const pids = new Set([...(groups.get(group) ?? []), ...this.#strays.of(cookie, pid)]);
    for (const parent of pids) for (const child of children.get(parent) ?? []) pids.add(child);
    return [...pids];
  }

  /** During a measurement, the slot may exit or start its next command. */
  #stillRuns(watched: WatchedSlot, group: number): boolean {
    return group !== 0 && this.#watched.has(watched) && watched.group() === group;
  }

  // ── the container ──────────────────────────────────────────────────────────────────────

  /** Call this when one of the slot's processes has died of SIGKILL. Returns the cause if the kernel has just killed one. */
  kernelKill(watched: WatchedSlot): { reason: EndReason; message: string } | undefined {
    const now = this.#read();
    if (!now || this.#clock.now() - (this.#kills?.at ?? -Infinity) > killMs) return undefined;
    const limitMiB = Math.floor(now.limitBytes / mib);
    const message = `the kernel killed it, because its worker had reached its memory limit of ${limitMiB} MiB. ${remedy}`;
    return { reason: this.#reasonFor(watched, now.usedBytes, now), message };
  }

  #read(): ContainerMemory | undefined {
    const now = this.#container?.();
    if (now && now.kills !== this.#kills?.count)
      this.#kills = { count: now.kills, at: this.#kills ? this.#clock.now() : -Infinity };
    return now;
  }

  #reasonFor(killed: WatchedSlot, othersBytes: number, now: ContainerMemory): EndReason {
    const isAlone = [...this.#watched].every((one) => one === killed || one.isIdle?.());
    const isBlamed = isAlone || hasOutgrown(othersBytes, now) || !killed.mayBeEvicted;
    return isBlamed ? endReasons.outOfMemory : endReasons.evicted;
  }

  #checkLater(before: ContainerMemory | undefined, restMs = 0): void {
    if (!before) return void (this.#cancelCheck = undefined);
    const check = async () => {
      const now = this.#read();
      const startedAt = this.#clock.now();
      const isFull = now !== undefined && isCritical(before, now);
      const hasEnded = isFull && (await this.#endLargest(before));
      // The last slot has gone meanwhile, and a later one may have begun another series of checks.
      if (this.#cancelCheck !== cancel) return;
      const busyMs = this.#clock.now() - startedAt;
      this.#checkLater(now, hasEnded ? pollMs : busyMs * restFactor);
    };
    const cancel = this.#clock.after(Math.max(restMs, nextPollMs(before)), () => void check());
    this.#cancelCheck = cancel;
  }

  /** Returns whether it has ended a slot. */
  async #endLargest(before: ContainerMemory): Promise<boolean> {
    await this.#strays.scan();
    const table = await readProcessTable();
    const all = new Set(treeOf(process.pid));
    const slots = [];
    for (const watched of this.#watched) {
      const group = watched.group();
      const pids = this.#pidsOf(watched, group, table);
      for (const pid of pids) all.add(pid);
      const reservedBytes = (watched.limitMiB ?? watched.reservedMiB ?? 0) * mib;
      slots.push({ watched, group, pids, reservedBytes, bytes: await memoryOf(pids) });
    }
    const ownBytes = await memoryOf([...all]);
    const now = this.#read();
    // The kernel was faster, and the memory of its victim still counts.
    if (now?.kills !== before.kills) return false;
    const largest = slotToEnd(slots, ownBytes, now);
    if (!largest) return false;
    // The slot's growth since its measurement is included in the container's reading, and must not be attributed to
    // other tasks.
    const bytes = Math.max(largest.bytes, await memoryOf(largest.pids));
    if (!this.#stillRuns(largest.watched, largest.group)) return false;
    const [usedMiB, limitMiB] = [Math.ceil(bytes / mib), Math.floor(now.limitBytes / mib)];
    this.#log.warn("ending the largest task, because memory is running out", { usedMiB, limitMiB });
    largest.watched.onExceeded(
      `${usedMiB} MiB, and its worker was about to exceed its limit of ${limitMiB} MiB. ${remedy}`,
      this.#reasonFor(largest.watched, now.usedBytes - bytes, now),
    );
    return true;
  }
}

/** The pids of all processes, by their group and by their parent. */
type ProcessTable = Readonly<Record<"groups" | "children", Map<number, number[]>>>;

async function readProcessTable(): Promise<ProcessTable> {
  const table: ProcessTable = { groups: new Map(), children: new Map() };
  const add = (lists: Map<number, number[]>, key: number, pid: number) => {
    if (!lists.get(key)?.push(pid)) lists.set(key, [pid]);
  };
  for (const [i, pid] of listPids().entries()) {
    if (i % sliceSize === sliceSize - 1) await new Promise((resolve) => setImmediate(resolve));
    const [, parent, group] = statFields(pid) ?? [];
    if (group === undefined) continue;
    add(table.groups, Number(group), Number(pid));
    add(table.children, Number(parent), Number(pid));
  }
  return table;
}

/** An idle slot uses up to 60 MiB, and the same limit must leave room for V8's heap. */
const functionMiBMin = 150;

export function memoryLimitMiB({ needs, code }: JobDescriptor): number | undefined {
  const { memory } = needs.amounts;
  const least = code.kind === "command" ? 1 : functionMiBMin;
  return memory === undefined ? undefined : Math.max(least, Math.floor(memory / 1_000));
}
