// Reads a job that may have been deleted, or may have expired.

import { SkeinError } from "../protocol/errors.ts";
import type { JobView } from "../protocol/views.ts";
import type { Client } from "./client.ts";

/** Resolves to undefined if the job is no longer retained. */
export async function retainedJob(
  client: Client,
  id: string,
  signal?: AbortSignal,
): Promise<JobView | undefined> {
  try {
    return await client.job(id, { signal });
  } catch (error) {
    if (error instanceof SkeinError && error.code === "not_found") return undefined;
    throw error;
  }
}
