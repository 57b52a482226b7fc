// Explains the error when `skein logs` or `skein why` looked up a schedule's name as a service.

import { SkeinError } from "../../protocol/errors.ts";
import type { Cli, Reader } from "../invocation/cli.ts";

/** Rethrows the error of a service's lookup, with a better text if a schedule has that name. */
export async function blameSchedule(
  error: unknown,
  client: Reader,
  name: string,
  cli: Cli,
): Promise<never> {
  if (!(error instanceof SkeinError) || error.code !== "unknown_service") throw error;
  await client.schedule(name, { signal: cli.io.signal }).catch(() => Promise.reject(error));
  throw new SkeinError(error.code, `${name} is a schedule, and each of its runs is a job.`, {
    hint: `Specify a run's job id. \`skein schedule get ${name}\` shows the latest.`,
  });
}
