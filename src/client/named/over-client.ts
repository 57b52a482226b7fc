// Sends the calls about named jobs through a client, which takes any token and knows the way to the leader.

import type { Added } from "../../protocol/added.ts";
import { isOutage, type SkeinError } from "../../protocol/errors.ts";
import type { Patience } from "../wait.ts";
import type { Line } from "./named-job.ts";
import { NamedJobs } from "./named-jobs.ts";
import { limitOf, type Limit, type NamedRequest, type Send } from "./tries.ts";

interface Requesting {
  request(request: NamedRequest, options: { signal: AbortSignal; retryMs?: 0 }): Promise<unknown>;
}

/** What the attempt provides in which the calls are made. */
interface InTask extends Pick<Line, "track"> {
  readonly patience: Patience | undefined;
}

export function namedJobsOf(client: Added<Requesting>, task?: InTask): NamedJobs {
  // The client tries once, because only `NamedJobs` knows who still waits.
  const send: Send = (request, signal) => client.request(request, { signal, retryMs: 0 });
  if (!task?.patience) return new NamedJobs(send, task?.track);
  const { track, patience } = task;
  return new NamedJobs(
    // A read is not tracked, so the client retries it, and accounts for the wait.
    (request, signal) =>
      request.method === "GET" ? client.request(request, { signal }) : send(request, signal),
    (change) => track(patience.during(change)),
    (options) => throughOutages(limitOf(options), patience),
  );
}

/** A task waits out an outage. Its `callTimeout` limits only how long other refusals, such as `queue_full`, are retried. */
function throughOutages({ ms, signal }: Limit, patience: Patience): Limit {
  let refusedAt: number | undefined;
  const retries = (error: SkeinError) => {
    const now = performance.now();
    if (!isOutage(error)) return error.kind.retryable && now < (refusedAt ??= now) + ms;
    // The client names the cause when a whole request fails, but it does not see the refusal of one job.
    if (error.code !== "unreachable") patience.failed(error.message);
    return true;
  };
  return { ms: Infinity, signal, retries };
}
