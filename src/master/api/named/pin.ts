// Keeps a resent cancel or event from reaching a different job that has taken over the caller's id since the first try
// (I11).

import type { RequestKey } from "../../../core/jobs/request-key.ts";
import type { LinkedCall } from "../http/handler.ts";
import { requestKey } from "../jobs/idempotency-key.ts";

type Pinned = Pick<LinkedCall<"job">, "request" | "bytes"> & { readonly params: object };

/** Returns the key that ties all tries of a request to the job that the first has found. */
export function pinOf({ request, params, bytes }: Pinned): RequestKey | undefined {
  const content = Buffer.concat([Buffer.from(JSON.stringify(params)), bytes]);
  const sent = requestKey({ request, own: undefined, scope: "pin", content });
  if (sent === null) return undefined;
  if (sent.kind === "client") return { ...sent, client: `pinned/${sent.client}` };
  // A user's key would count toward a limit for a day, whereas a client's key expires after an hour.
  return { kind: "client", client: sent.key, n: 1, fingerprint: sent.fingerprint };
}
