// Reads the changes of a tenant's jobs, for the client and the producer alike. A producer bundles this file.

import { parseDuration, type Duration } from "../protocol/units/duration.ts";
import type { JobChange } from "../protocol/data/job-changes.ts";
import { invalid } from "../protocol/errors.ts";
import { MessageReader } from "./message-reader.ts";
import { producerPaths } from "../protocol/producer-paths.ts";
import { queryText } from "./query.ts";
import { resume, type ResponseBody } from "./resume.ts";

/** Selects the jobs to follow. */
export interface FollowSelection {
  readonly tenant: string | number;
  /** Also includes the jobs that ended within this time before the start. Defaults to "1m". */
  readonly since?: Duration | undefined;
  /** It is required if the cluster has several apps and the token belongs to none of them. */
  readonly app?: string | undefined;
}

/** The options of `jobs.follow()`. */
export interface FollowOptions extends FollowSelection {
  /** The `cursor` of the last change that you have applied. */
  readonly after?: string | undefined;
  /** Ends the loop with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export type JobChanges = AsyncGenerator<JobChange & { readonly cursor: string }, void, undefined>;

interface Message {
  readonly event: string;
  readonly id: string;
  readonly data: JobChange;
}

export function jobChanges(
  open: (path: string) => Promise<ResponseBody>,
  { after, signal, ...selection }: FollowOptions,
): JobChanges {
  return resume({
    open: () => open(followPath(selection, after)),
    signal,
    reader: () => {
      const messages = new MessageReader<Message>();
      return {
        *push(chunk) {
          for (const { event, id, data } of messages.push(chunk))
            if (event !== "tick") yield { ...data, cursor: (after = id) };
        },
        done: () => false,
      };
    },
  });
}

/** @throws SkeinError `invalid` */
export function followPath({ tenant, since, app }: FollowSelection, cursor?: string): string {
  const sinceMs = since === undefined ? since : Math.ceil(parseDuration(since, "since"));
  return (
    producerPaths.followJobs + queryText({ tenant: checkTenant(tenant), app, sinceMs, cursor })
  );
}

/** A missing tenant must never stand for any tenant. @throws SkeinError `invalid` */
export function checkTenant(tenant: unknown): string {
  if ((typeof tenant === "string" && tenant !== "") || Number.isFinite(tenant))
    return String(tenant);
  throw invalid(
    "The option tenant must be a number, or a string that is not empty.",
    "Pass the tenant of the signed-in user, which the jobs were enqueued with.",
  );
}
