// Limits the CPU of a child process, as a container's quota does. Linux only.
//
// It uses a cgroup below this process's own. Where it may not create one, it stops the child whenever that has used
// its share.

import type { ChildProcess } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface CpuQuota extends Disposable {
  readonly kind: "cgroup" | "signals";
  /** `Infinity` lifts the limit. */
  set(cpus: number): void;
}

const periodMs = 100;
const tickMs = 10;

export function cpuQuotaOf(child: ChildProcess): CpuQuota {
  return byCgroup(child) ?? bySignals(child);
}

/** The CPU time of all threads of the process. */
export function cpuMsOf({ pid }: ChildProcess): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) * tickMs;
}

function byCgroup({ pid }: ChildProcess): CpuQuota | undefined {
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const v1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m.exec(own)?.[1];
  const parent = join("/sys/fs/cgroup", v1 ? `cpu${v1}` : (/^0::(.*)$/m.exec(own)?.[1] ?? ""));
  const group = join(parent, `skein-test-${pid}`);
  const limit = join(group, v1 ? "cpu.cfs_quota_us" : "cpu.max");
  try {
    mkdirSync(group);
    // Reading it fails if the group has no CPU controller.
    readFileSync(limit);
    writeFileSync(join(group, "cgroup.procs"), String(pid));
  } catch {
    if (existsSync(group)) rmdirSync(group);
    return undefined;
  }
  return {
    kind: "cgroup",
    set(cpus) {
      const unlimited = v1 ? "-1" : "max";
      const quotaUs = Math.max(1_000, Math.round(cpus * periodMs * 1_000));
      writeFileSync(limit, cpus === Infinity ? unlimited : String(quotaUs));
    },
    [Symbol.dispose]() {
      // The child may have started processes of its own.
      for (const member of readFileSync(join(group, "cgroup.procs"), "utf8").match(/\d+/g) ?? [])
        writeFileSync(join(parent, "cgroup.procs"), member);
      rmdirSync(group);
    },
  };
}

function bySignals(child: ChildProcess): CpuQuota {
  let timer: NodeJS.Timeout | undefined;
  const lift = () => {
    clearInterval(timer);
    child.kill("SIGCONT");
  };
  const set = (cpus: number) => {
    lift();
    if (cpus === Infinity) return;
    let [budgetMs, usedMs, polledAt] = [0, cpuMsOf(child), performance.now()];
    timer = setInterval(() => {
      const [used, now] = [cpuMsOf(child), performance.now()];
      budgetMs = Math.min(budgetMs + cpus * (now - polledAt), cpus * periodMs + tickMs);
      budgetMs -= used - usedMs;
      [usedMs, polledAt] = [used, now];
      child.kill(budgetMs > 0 ? "SIGCONT" : "SIGSTOP");
    }, tickMs);
  };
  return { kind: "signals", set, [Symbol.dispose]: lift };
}
