/** A memory cgroup without swap, as a container has. It lies below this process's own, whose settings it leaves alone. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { keepCgroup, makeTemporaryDirectory, removeCgroup } from "./cleanup.ts";

export interface MemoryCap extends Disposable {
  /** A program that runs Node inside the cgroup. Moving a process there later would not do, because Node sizes its heap as it starts. */
  readonly node: string;
  /** The memory that the kernel cannot reclaim, so without the page cache. */
  anonymousMib(): number;
  /** The number of processes that the kernel has killed for lack of memory. */
  oomKills(): number;
}

const v1 = {
  limit: "memory.limit_in_bytes",
  swap: "memory.memsw.limit_in_bytes",
  events: "memory.oom_control",
  anonymous: "rss",
};
const v2: typeof v1 = {
  limit: "memory.max",
  swap: "memory.swap.max",
  events: "memory.events",
  anonymous: "anon",
};

export function createMemoryCap(mib: number): MemoryCap {
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const inV1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(own)?.[1];
  const parent = inV1 ? `memory${inV1}` : (/^0::(.*)$/m.exec(own)?.[1] ?? "");
  const folder = join("/sys/fs/cgroup", parent, `skein-bench-${process.pid}`);
  const files = inV1 ? v1 : v2;
  try {
    mkdirSync(folder);
    keepCgroup(folder);
    // This flag does not create the file, which is missing if the cgroup has no memory controller.
    const set = (name: string, bytes: number) =>
      writeFileSync(join(folder, name), String(bytes), { flag: "r+" });
    set(files.limit, mib * 2 ** 20);
    // Version 1 limits the sum of memory and swap.
    if (hasSwap()) set(files.swap, inV1 ? mib * 2 ** 20 : 0);
  } catch (cause) {
    throw new Error(
      `Cannot create a memory cgroup, and the figures would mean nothing without one (${String(cause)}). Run the benchmark as root, and on cgroups v2 in the root cgroup. bench/README.md has the command.`,
      { cause },
    );
  }
  const field = (file: string, name: string) =>
    Number(new RegExp(`^${name} (\\d+)`, "m").exec(readFileSync(join(folder, file), "utf8"))?.[1]);
  return {
    node: launcherOf(folder),
    anonymousMib: () =>
      (field("memory.stat", files.anonymous) + field("memory.stat", "shmem")) / 2 ** 20,
    oomKills: () => field(files.events, "oom_kill"),
    [Symbol.dispose]: () => removeCgroup(folder),
  };
}

/** The file has a header, and a line for each swap area. */
function hasSwap(): boolean {
  return existsSync("/proc/swaps") && readFileSync("/proc/swaps", "utf8").trim().includes("\n");
}

function launcherOf(folder: string): string {
  const quoted = (word: string) => `'${word.replaceAll("'", String.raw`'\''`)}'`;
  const file = join(makeTemporaryDirectory("cap"), "node");
  const enter = `echo $$ > ${quoted(join(folder, "cgroup.procs"))}`;
  writeFileSync(file, `#!/bin/sh\n${enter} && exec ${quoted(process.execPath)} "$@"\n`, {
    mode: 0o700,
  });
  return file;
}
