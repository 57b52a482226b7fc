// Sends the calls about named jobs through a client, which takes any token and knows the way to the leader.

import { SkeinError } from "../../protocol/errors.ts";
import { lacksRoute } from "../../protocol/old-messages.ts";
import type { Line } from "./named-job.ts";
import { NamedJobs } from "./named-jobs.ts";
import type { NamedRequest } from "./tries.ts";

interface Requesting {
  request(request: NamedRequest, options: { signal: AbortSignal; retryMs: 0 }): Promise<unknown>;
}

export function namedJobsOf(client: Requesting, track?: Line["track"]): NamedJobs {
  // The client tries once, because only `NamedJobs` knows who still waits.
  const send: Line["send"] = (request, signal) =>
    client.request(request, { signal, retryMs: 0 }).catch(explainOlder);
  return new NamedJobs(send, track);
}

function explainOlder(error: unknown): never {
  if (!lacksRoute(error)) throw error;
  const message = "A master is older than 0.7.0, so it knows no jobs by name.";
  throw new SkeinError("not_yet", message, { hint: "Upgrade it.", cause: error });
}
