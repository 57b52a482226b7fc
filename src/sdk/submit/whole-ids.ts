// Finds the full id of a job that a program identifies by a prefix, as in `skein.job("4f2a").outputs`.

import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { jobIdPattern } from "../../protocol/ids.ts";

/**
 * The returned function looks up each prefix once. A prefix that matches no job is returned unchanged, so that the submit
 * is rejected.
 */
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
