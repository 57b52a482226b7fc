// Keeps the resend of a cancel or an event away from a job that has reused the caller's id since the first try (I11).

import { findKey } from "../../../core/jobs/keys.ts";
import type { RequestKey } from "../../../core/jobs/request-key.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { requestKey } from "../jobs/idempotency-key.ts";

/** `found` is the job that has the id now. Returns the job that the request's first try has found. */
export async function pinnedJob(
  { master }: ApiContext,
  { request, params }: Pick<Call<"job">, "request"> & { readonly params: object },
  found: number,
): Promise<number> {
  const content = Buffer.from(JSON.stringify(params));
  const sent = requestKey({ request, own: undefined, scope: "pin", content });
  if (sent === null) return found;
  // A user's key would take one of a limited number of places for a day. That of a client lasts an hour.
  const key: RequestKey =
    sent.kind === "user"
      ? { kind: "client", client: sent.key, n: 1, fingerprint: sent.fingerprint }
      : sent;
  const isAtRisk = master.loop.peek(
    (state) => state.jobs.get(found)?.spec.callKey !== undefined || findKey(state, key)?.ok,
  );
  return isAtRisk ? (await propose(master, { kind: "pinKey", key, job: found })).job : found;
}
