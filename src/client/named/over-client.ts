// Sends the calls about named jobs through a client, which takes any token and knows the way to the leader.

import type { Added } from "../../protocol/added.ts";
import { isOutage } from "../../protocol/errors.ts";
import type { Patience } from "../wait.ts";
import type { Line } from "./named-job.ts";
import { NamedJobs } from "./named-jobs.ts";
import type { NamedRequest, Retries, Send } from "./tries.ts";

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
  // A task waits out an outage. Its `callTimeout` limits only how long other refusals, such as `queue_full`, are retried.
  const retries: Retries = (error, { begin, ms }) => {
    if (!isOutage(error)) return error.kind.retryable && performance.now() < begin + ms;
    // The client names the cause when a whole request fails, but it does not see the refusal of one job.
    if (error.code !== "unreachable") patience.failed(error.message);
    return true;
  };
  return new NamedJobs(
    // A read is not tracked, so the client retries it, and accounts for the wait.
    (request, signal) =>
      request.method === "GET" ? client.request(request, { signal }) : send(request, signal),
    (change) => track(patience.during(change)),
    retries,
  );
}
