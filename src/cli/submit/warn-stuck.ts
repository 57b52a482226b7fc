// Warns if a job cannot start and no progress line says so, since the user may not check on it for hours.

import type { Client } from "../../client/index.ts";
import type { Cli } from "../invocation/cli.ts";

/** A script may have started its workers a moment ago. */
const warnAfterMs = 10_000;

/** Prints a warning if waiting alone will not start the job's first task. */
export async function warnIfStuck(client: Client, job: string, cli: Cli): Promise<void> {
  try {
    const { stuck, verdict } = await client.why(job, 0, { signal: cli.io.signal, retryMs: 0 });
    if (stuck) cli.say(`${cli.err.symbols.warn} The job is waiting: ${verdict}`);
  } catch {
    // The job was submitted, so a failure of this extra check is not an error.
  }
}

/** For a command that waits for its job. Dispose of the result when the wait ends. */
export function warnIfStuckLater(client: Client, job: string, cli: Cli): Disposable | undefined {
  if (cli.canShowProgress) return undefined;
  const timer = setTimeout(() => void warnIfStuck(client, job, cli), warnAfterMs);
  return { [Symbol.dispose]: () => clearTimeout(timer) };
}
