/** Names the machine on which a benchmark ran, and reads how much of it a process has used. */
import type { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { arch, cpus, release } from "node:os";

export function describeMachine(): string {
  const [cpu] = cpus();
  return `${cpus().length} × ${cpu?.model ?? "?"}, ${arch()}, Linux ${release()}, Node ${process.version}`;
}

/** The user and system time of a process and its threads, in hundredths of a second. */
export function cpuTicks({ pid }: Pick<ChildProcess, "pid">): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return Number(fields[11]) + Number(fields[12]);
}
