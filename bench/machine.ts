/** Names the machine and the version that a benchmark ran on, and reads how much CPU time a process has used. */
import type { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { arch, cpus, release } from "node:os";

export function describeMachine(): string {
  const [cpu] = cpus();
  return `${cpus().length} × ${cpu?.model ?? "?"}, ${arch()}, Linux ${release()}, Node ${process.version}`;
}

export function skeinVersion(): string {
  const manifest = readFileSync(new URL("../package.json", import.meta.url), "utf8");
  return (JSON.parse(manifest) as { version: string }).version; // npm requires this field
}

/** The user and system time of a process and its threads, in hundredths of a second. */
export function cpuTicks({ pid }: Pick<ChildProcess, "pid">): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return Number(fields[11]) + Number(fields[12]);
}
