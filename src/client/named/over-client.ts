// Sends the calls about named jobs through a client, which takes any token and knows the way to the leader.

import type { Added } from "../../protocol/added.ts";
import type { Line } from "./named-job.ts";
import { NamedJobs } from "./named-jobs.ts";
import type { NamedRequest } from "./tries.ts";

interface Requesting {
  request(request: NamedRequest, options: { signal: AbortSignal; retryMs: 0 }): Promise<unknown>;
}

export function namedJobsOf(client: Added<Requesting>, track?: Line["track"]): NamedJobs {
  // The client tries once, because only `NamedJobs` knows who still waits.
  return new NamedJobs((request, signal) => client.request(request, { signal, retryMs: 0 }), track);
}
