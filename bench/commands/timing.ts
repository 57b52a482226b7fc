/** Times Node processes from start to exit. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";

interface Start {
  readonly argv: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

export interface Spent {
  readonly ms: number;
  /** Summed over all cores. */
  readonly cpuMs: number;
}

const warmups = 3;

/** Returns the times of each start. The starts take turns, so other load affects them equally. */
export async function timeInTurns(starts: readonly Start[], rounds: number): Promise<Spent[][]> {
  const times = starts.map((): Spent[] => []);
  for (let round = -warmups; round < rounds; round++) {
    for (const [i, start] of starts.entries()) {
      const spent = await timeOf(start);
      if (round >= 0) times[i]?.push(spent);
    }
  }
  return times;
}

export async function timeOf({ argv, env }: Start): Promise<Spent> {
  const cpuBefore = childrenCpuMs();
  const began = performance.now();
  const child = spawn(process.execPath, argv, { env, stdio: "ignore" });
  const code = await new Promise((resolve) => child.once("exit", resolve));
  if (code !== 0) throw new Error(`${argv.join(" ")} exited with ${String(code)}`);
  return { ms: performance.now() - began, cpuMs: childrenCpuMs() - cpuBefore };
}

const tickMs = 10;

/** CPU time of all exited children, or NaN without /proc. It counts in ticks, so only averages are precise. */
function childrenCpuMs(): number {
  try {
    const [, rest = ""] = readFileSync("/proc/self/stat", "utf8").split(") ");
    const [user, system] = rest.split(" ").slice(13, 15).map(Number);
    return ((user ?? 0) + (system ?? 0)) * tickMs;
  } catch {
    return Number.NaN;
  }
}
