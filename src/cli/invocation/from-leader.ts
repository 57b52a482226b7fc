// Reads from the leader, and falls back to any master if there is no leader.

import type { CallOptions } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Cli } from "./cli.ts";

/** Longer than an election among healthy masters. */
const leaderMs = 3_000;

export async function fromLeader<T>(
  cli: Cli,
  ask: (options: CallOptions) => Promise<T>,
): Promise<T> {
  const { signal } = cli.io;
  try {
    return await ask({ signal, strong: true, retryMs: leaderMs });
  } catch (error) {
    const nobodyLeads = error instanceof SkeinError && nobody.has(error.code);
    if (!nobodyLeads) throw error;
    return ask({ signal });
  }
}

const nobody: ReadonlySet<string> = new Set(["not_leading", "stalled"]);
