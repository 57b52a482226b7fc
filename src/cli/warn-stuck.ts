// Work that was sent off and left alone is not looked at for hours: what would keep it from starting is said at once.

import type { Client } from "../client/index.ts";
import type { Cli } from "./cli.ts";

/** On stderr, when time alone will not start the job's first task. */
export async function warnIfStuck(client: Client, job: string, cli: Cli): Promise<void> {
  try {
    const { stuck, verdict } = await client.why(job, 0, { signal: cli.io.signal, retryMs: 0 });
    if (stuck) cli.say(`${cli.err.symbols.warn} It waits: ${verdict}`);
  } catch {
    // The job is submitted, which is what was asked for; that nobody can say more is no failure.
  }
}
