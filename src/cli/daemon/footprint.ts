// Settings that shrink the daemons of `skein up`, which share one machine with the application. A process cannot
// change either of them once it runs. Together they save about 50 MiB, at no measurable cost in CPU time.

import type { Io } from "../process/io.ts";

export interface Launch {
  readonly execArgv: readonly string[];
  readonly env: Io["env"];
}

/** Under any steady load, V8 grows the young generation to its maximum, which is at least 16 MiB per half. */
const semiSpaceMiB = 4;
/** glibc otherwise gives each thread an arena, which keeps that thread's peak after it has exited. */
const mallocArenas = 2;

/** The user's own settings take precedence. */
export function withSmallFootprint(command: string | undefined, { execArgv, env }: Launch): Launch {
  const isSized = /--max[-_]semi[-_]space[-_]size/.test([env["NODE_OPTIONS"], ...execArgv].join());
  return {
    execArgv: isSized ? execArgv : [`--max-semi-space-size=${semiSpaceMiB}`, ...execArgv],
    // Tasks inherit a worker's environment, and their threads would contend for the arenas.
    env: command === "master" ? { MALLOC_ARENA_MAX: String(mallocArenas), ...env } : env,
  };
}
