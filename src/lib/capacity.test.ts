import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";

import { tmpdir, totalmem } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { availableMemory, capacity, containerMemory, processMemory, usable } from "./capacity.ts";

const mib = 2 ** 20;
let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "skein-capacity-"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function files(of: Record<string, string>): void {
  for (const [name, text] of Object.entries(of)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), `${text}\n`);
  }
}

function limits() {
  const { cgroupCpus, cgroupMemoryBytes = 0 } = capacity(root);
  return [cgroupCpus, cgroupMemoryBytes / mib];
}

test("a machine without cgroups has no limit but its own", () => {
  expect(limits()).toEqual([undefined, 0]);
  expect(usable(capacity(root)).memoryBytes).toBe(totalmem());
});

test("a container of version 2 finds its limits at the root", () => {
  files({
    "proc/self/cgroup": "0::/",
    "proc/self/mountinfo": "30 23 0:26 / /sys/fs/cgroup ro,nosuid - cgroup2 cgroup rw,nsdelegate",
    "sys/fs/cgroup/memory.max": String(512 * mib),
    "sys/fs/cgroup/cpu.max": "50000 100000",
  });
  expect(limits()).toEqual([0.5, 512]);
  expect(usable(capacity(root))).toEqual({ cpus: 1, memoryBytes: 512 * mib });
});

test("of nested groups the least limit holds, wherever it is set", () => {
  files({
    "proc/self/cgroup": "0::/system.slice/skein.service",
    "proc/self/mountinfo": "30 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw",
    "sys/fs/cgroup/system.slice/memory.max": String(300 * mib),
    "sys/fs/cgroup/system.slice/cpu.max": "max 100000",
    "sys/fs/cgroup/system.slice/skein.service/memory.max": "max",
    "sys/fs/cgroup/system.slice/skein.service/cpu.max": "150000 100000",
    "sys/fs/cgroup/other/memory.max": "1",
  });
  expect(limits()).toEqual([1.5, 300]);
});

test("a container of version 1 sees its own group as the root of each controller", () => {
  files({
    "proc/self/cgroup": "4:memory:/docker/ab/inner\n3:cpu,cpuacct:/docker/ab\n0::/docker/ab",
    "proc/self/mountinfo": [
      "40 36 0:36 /docker/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory",
      "37 36 0:33 /docker/ab /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct",
    ].join("\n"),
    "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712",
    "sys/fs/cgroup/memory/inner/memory.limit_in_bytes": String(256 * mib),
    "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us": "200000",
    "sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": "100000",
  });
  expect(limits()).toEqual([2, 256]);
});

test("no limit of version 1 is none", () => {
  files({
    "proc/self/cgroup": "4:memory:/\n3:cpu:/",
    "proc/self/mountinfo": [
      "40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory",
      "37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu",
    ].join("\n"),
    "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712",
    "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1",
    "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000",
  });
  expect(limits()).toEqual([undefined, 0]);
});

test("in version 2, memory.high is a limit, and the page cache is available unless it is tmpfs", () => {
  files({
    "sys/fs/cgroup/memory.max": "2000",
    "sys/fs/cgroup/memory.high": "1000",
    "sys/fs/cgroup/memory.current": "990",
    "sys/fs/cgroup/memory.stat":
      "anon 190\nfile 800\nshmem 100\ninactive_file 500\nactive_file 200",
  });
  expect([processMemory(undefined, root).bytes, availableMemory(root)]).toEqual([1_000, 710]);
});

test("in version 1, a reservation is not a limit, and the page cache is available", () => {
  files({
    "proc/self/cgroup": "4:memory:/",
    "proc/self/mountinfo": "40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory",
    "sys/fs/cgroup/memory/memory.limit_in_bytes": "1000",
    "sys/fs/cgroup/memory/memory.soft_limit_in_bytes": "100",
    "sys/fs/cgroup/memory/memory.usage_in_bytes": "990",
    "sys/fs/cgroup/memory/memory.stat":
      "active_file 1\ntotal_inactive_file 500\ntotal_active_file 200",
  });
  expect([processMemory(undefined, root).bytes, availableMemory(root)]).toEqual([1_000, 710]);
});

test("a container's use leaves out the page cache, and its swap counts as room", () => {
  expect(containerMemory(root)).toBeUndefined();
  files({
    "sys/fs/cgroup/memory.max": String(512 * mib),
    "sys/fs/cgroup/memory.current": String(512 * mib),
    "sys/fs/cgroup/memory.stat": `anon ${90 * mib}\nfile ${422 * mib}\nshmem ${10 * mib}\nanon_thp ${mib}`,
    "sys/fs/cgroup/memory.swap.max": "0",
    "sys/fs/cgroup/memory.events": "oom 7\noom_kill 2\noom_group_kill 0",
    "proc/meminfo": "SwapFree:  1048576 kB",
  });
  const read = containerMemory(root);
  expect(read?.()).toEqual({
    limitBytes: 512 * mib,
    usedBytes: 100 * mib,
    leftBytes: 412 * mib,
    kills: 2,
  });
  files({ "sys/fs/cgroup/memory.swap.max": "max" });
  expect(read?.()?.leftBytes).toBe((412 + 1_024) * mib);
});

test("a container of version 1 counts the groups below it, and limits the sum with swap", () => {
  files({
    "sys/fs/cgroup/memory.limit_in_bytes": String(512 * mib),
    "sys/fs/cgroup/memory.memsw.limit_in_bytes": String(600 * mib),
    "sys/fs/cgroup/memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 3",
    "sys/fs/cgroup/memory.stat": `rss 0\ntotal_cache ${400 * mib}\ntotal_rss ${100 * mib}\ntotal_swap ${8 * mib}`,
    "proc/meminfo": "SwapFree:  1048576 kB",
  });
  expect(containerMemory(root)?.()).toMatchObject({
    usedBytes: 100 * mib,
    leftBytes: 492 * mib,
    kills: 3,
  });
});
