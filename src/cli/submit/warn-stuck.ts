// Warns right away if a detached job cannot start, since the user may not check on it for hours.

import type { Client } from "../../client/index.ts";
import type { Cli } from "../invocation/cli.ts";

/** Prints a warning if waiting alone will not start the job's first task. */
export async function warnIfStuck(client: Client, job: string, cli: Cli): Promise<void> {
  try {
    const { stuck, verdict } = await client.why(job, 0, { signal: cli.io.signal, retryMs: 0 });
    if (stuck) cli.say(`${cli.err.symbols.warn} The job is waiting: ${verdict}`);
  } catch {
    // The job was submitted, so a failure of this extra check is not an error.
  }
}
