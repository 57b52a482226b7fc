// Finds the whole id of a job that a program names by a prefix, as in `skein.job("4f2a").outputs`.

import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { jobIdPattern } from "../../protocol/ids.ts";

/** The returned function asks once for each prefix. One that fits no job stays, so that the submit is refused. */
export function wholeIds(client: Client, signal: AbortSignal | undefined) {
  let known: Map<string, Promise<string>> | undefined;
  const find = async (prefix: string): Promise<string> => {
    try {
      return (await client.job(prefix, { signal, strong: true })).id;
    } catch (error) {
      if (error instanceof SkeinError && error.code === "not_found") return prefix;
      throw error;
    }
  };
  return async (job: string): Promise<string> => {
    if (jobIdPattern.test(job)) return job;
    const found = (known ??= new Map()).get(job) ?? find(job);
    known.set(job, found);
    return found;
  };
}
