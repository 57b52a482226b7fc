// Opens the SDK for an app's calls that do not use an attempt's task token. These calls are still routed through the
// worker, which can reach the leader and verifies its certificate.

import { createClient } from "../../client/client.ts";
import type { NamedJobs } from "../../client/named/named-jobs.ts";
import { namedJobsOf } from "../../client/named/over-client.ts";
import { Skein } from "../skein.ts";
import type { Parent } from "../submit/parent.ts";
import { routeOf } from "./slot-transport.ts";

type Route = Pick<Parent, "url" | "token">;

/** The connection lasts as long as the process. Without `token`, it uses the task token of the app. */
export async function openForApp(pass: Route, token = pass.token): Promise<Skein> {
  return new Skein(createClient({ ...routeOf(pass), token }), async () => {}, {
    isForProgram: true,
  });
}

/** The calls use `token`, but otherwise behave like the attempt's own: they delay its success and wait out an outage. */
export async function namedJobsWith(
  token: string,
  attempt: Route & Pick<Parent, "over" | "patience" | "track" | "traceparent">,
): Promise<NamedJobs> {
  const { over, patience, traceparent } = attempt;
  const client = createClient({ ...routeOf(attempt), token, lifetime: over, patience });
  return namedJobsOf(client, { ...attempt, token: undefined }, traceparent);
}
