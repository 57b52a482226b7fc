// Finds how many CPUs and how much memory this process may use. Node reports the machine's totals, but a
// container or service may have lower limits (cgroups v1 or v2).

import { readFileSync } from "node:fs";
import { availableParallelism, freemem, totalmem } from "node:os";
import { join } from "node:path";
import { getHeapStatistics } from "node:v8";

export interface Capacity {
  /** The machine's total, like `memoryBytes`. */
  readonly cpus: number;
  readonly memoryBytes: number;
  /** The cgroup's limit, or undefined if there is none. */
  readonly cgroupCpus: number | undefined;
  readonly cgroupMemoryBytes: number | undefined;
}

/** A controller's mount point, and this process's group within it. */
interface CgroupMount {
  readonly folder: string;
  readonly group: string;
}

interface Limits {
  readonly cpus: number | undefined;
  readonly memory: number | undefined;
}

/** Tests pass a `root` that contains their own /proc and /sys. */
export function capacity(root = "/"): Capacity {
  const machine = { cpus: availableParallelism(), memoryBytes: totalmem() };
  const limits = groupFolders(root).map(limitsIn);
  const memory = least(limits.map((limit) => limit.memory));
  return {
    ...machine,
    cgroupCpus: least(limits.map(({ cpus }) => cpus)),
    // cgroups v1 reports "no limit" as a huge number.
    cgroupMemoryBytes: memory !== undefined && memory < machine.memoryBytes ? memory : undefined,
  };
}

/** Returns the effective limits, with at least one CPU, because a task needs one by default. */
export function usable(of: Capacity = capacity()): { cpus: number; memoryBytes: number } {
  return {
    cpus: Math.max(1, Math.min(of.cpus, of.cgroupCpus ?? of.cpus)),
    memoryBytes: of.cgroupMemoryBytes ?? of.memoryBytes,
  };
}

/** The limits of this process and of its heap. `given` replaces the former. */
export function processMemory(given?: number, root = "/"): { bytes: number; heapBytes: number } {
  // `process.constrainedMemory` would take the reservation of cgroups v1 (`soft_limit_in_bytes`) for a limit.
  const bytes = given ?? Math.min(totalmem(), ...groupFolders(root).map(memoryCeilingIn));
  return { bytes: Math.floor(bytes), heapBytes: getHeapStatistics().heap_size_limit };
}

/**
 * The memory that this process could still allocate. `process.availableMemory` counts a cgroup's page cache as used,
 * although the kernel reclaims it on demand, so it nears zero in any container that reads or writes large files.
 */
export function availableMemory(root = "/"): number {
  const left = groupFolders(root).map((folder) => memoryCeilingIn(folder) - memoryUsedIn(folder));
  return Math.max(0, Math.min(freemem(), ...left));
}

export interface ContainerMemory {
  readonly limitBytes: number;
  /** Anonymous and shared memory, which the kernel cannot drop. */
  readonly usedBytes: number;
  /** What the group can still allocate before the kernel kills, including swap. */
  readonly leftBytes: number;
  /** How many processes of this process's own group the kernel has killed for lack of memory. */
  readonly kills: number;
}

/** Returns a function that reads the group that is nearest to its hard limit, or undefined if no group has one. */
export function containerMemory(root = "/"): (() => ContainerMemory | undefined) | undefined {
  const machineBytes = totalmem();
  const limited = [...new Set(groupFolders(root))].filter(
    (folder) => (hardLimitIn(folder) ?? Infinity) < machineBytes,
  );
  if (limited.length === 0) return undefined;
  const own = mountsIn(root).map(({ folder, group }) => join(root, folder, group));
  const killsFile = ["memory.events", "memory.oom_control"]
    .flatMap((name) => own.map((folder) => join(folder, name)))
    .find((file) => textOf(file) !== "");
  const read = (folder: string): ContainerMemory[] => {
    // A running container can be resized.
    const limitBytes = hardLimitIn(folder);
    if (limitBytes === undefined) return [];
    const bytes = statOf(folder);
    const usedBytes = bytes("anon") + bytes("rss") + bytes("shmem");
    const leftBytes = limitBytes - usedBytes + swapLeftIn(folder, root, limitBytes, bytes("swap"));
    const kills = Number(/^oom_kill (\d+)/m.exec(killsFile ? textOf(killsFile) : "")?.[1] ?? 0);
    return [{ limitBytes, usedBytes, leftBytes, kills }];
  };
  return () => limited.flatMap(read).toSorted((a, b) => a.leftBytes - b.leftBytes)[0];
}

/** Version 1 limits the sum of memory and swap. */
function swapLeftIn(folder: string, root: string, limitBytes: number, swapBytes: number): number {
  const freeKiB = /^SwapFree: +(\d+)/m.exec(textOf(join(root, "proc/meminfo")))?.[1] ?? 0;
  const most =
    bytesIn(folder, "memory.swap.max") ??
    (bytesIn(folder, "memory.memsw.limit_in_bytes") ?? Infinity) - limitBytes;
  const left = most - (bytesIn(folder, "memory.swap.current") ?? swapBytes);
  return Math.max(0, Math.min(Number(freeKiB) * 1_024, left));
}

/** The folders of this process's groups and of their ancestors. */
function groupFolders(root: string): string[] {
  return mountsIn(root).flatMap(({ folder, group }) =>
    groupsAbove(group).map((above) => join(root, folder, above)),
  );
}

function mountsIn(root: string): CgroupMount[] {
  const own = new Map<string, string>();
  // "4:cpu,cpuacct:/some/group"; version 2 names no controller.
  for (const line of linesOf(join(root, "proc/self/cgroup"))) {
    const [, controllers, group = ""] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
    for (const controller of controllers?.split(",") ?? []) own.set(controller, group);
  }
  // "37 36 0:33 /some/group /sys/fs/cgroup/cpu rw,relatime - cgroup cgroup rw,cpu": a container may see a part only.
  const mounted = linesOf(join(root, "proc/self/mountinfo")).flatMap((line): CgroupMount[] => {
    const [, top = "", folder = "", type, options = ""] =
      /^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)/.exec(line) ?? [];
    if (type === undefined) return [];
    const names = type === "cgroup2" ? [""] : options.split(",");
    const group = names.map((name) => own.get(name)).find((found) => found !== undefined);
    return group === undefined ? [] : [{ folder, group: below(group, top) }];
  });
  return [...mounted, { folder: "/sys/fs/cgroup", group: "/" }];
}

/** Returns the group's path relative to a mount whose root is `top`. */
function below(group: string, top: string): string {
  if (top === "/") return group;
  return group === top || group.startsWith(`${top}/`) ? group.slice(top.length) : "/";
}

/** Returns a group and its ancestors. The lowest limit among them applies. */
function groupsAbove(group: string): string[] {
  const parts = group.split("/").filter((part) => part !== "" && part !== "..");
  return ["", ...parts.map((_, i) => parts.slice(0, i + 1).join("/"))];
}

function limitsIn(folder: string): Limits {
  const number = (name: string) => Number.parseInt(textOf(join(folder, name)), 10);
  // Quota and period in microseconds: "max 100000" or "50000 100000".
  const [quota = "", period = ""] = textOf(join(folder, "cpu.max")).split(" ");
  return {
    cpus:
      share(Number.parseInt(quota, 10), Number(period)) ??
      share(number("cpu.cfs_quota_us"), number("cpu.cfs_period_us")),
    memory: hardLimitIn(folder),
  };
}

function hardLimitIn(folder: string): number | undefined {
  return bytesIn(folder, "memory.max") ?? bytesIn(folder, "memory.limit_in_bytes");
}

/** Above `memory.high`, a group is throttled until it barely runs. */
function memoryCeilingIn(folder: string): number {
  return least([limitsIn(folder).memory, bytesIn(folder, "memory.high")]) ?? Infinity;
}

function memoryUsedIn(folder: string): number {
  const charged = bytesIn(folder, "memory.current") ?? bytesIn(folder, "memory.usage_in_bytes");
  const bytes = statOf(folder);
  // Unlike `file` and `cache`, these leave out tmpfs, which cannot be dropped.
  return Math.max(0, (charged ?? 0) - bytes("active_file") - bytes("inactive_file"));
}

/** Returns a function that gives a field of the group's statistics, or 0. */
function statOf(folder: string): (name: string) => number {
  const stat = textOf(join(folder, "memory.stat"));
  const field = (name: string) => new RegExp(`^${name} (\\d+)`, "m").exec(stat)?.[1];
  // In version 1, only the totals include the groups below.
  return (name) => Number(field(`total_${name}`) ?? field(name) ?? 0);
}

function share(quota: number, period: number): number | undefined {
  return quota > 0 && period > 0 ? quota / period : undefined;
}

/** Both "max" and a missing file parse as NaN. */
function bytesIn(folder: string, name: string): number | undefined {
  const value = Number.parseInt(textOf(join(folder, name)), 10);
  return Number.isNaN(value) ? undefined : value;
}

function least(values: readonly (number | undefined)[]): number | undefined {
  const found = values.filter((value) => value !== undefined);
  return found.length === 0 ? undefined : Math.min(...found);
}

function linesOf(file: string): string[] {
  return textOf(file).split("\n");
}

function textOf(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    // This is not Linux, or the group does not use this controller.
    return "";
  }
}
