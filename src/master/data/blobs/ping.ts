// Asks a worker's port for the identity of its listener. port-probe.ts decides which addresses may be asked.

import { requestOnce } from "../../../lib/http/pool.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";

const pingMs = 5_000;
const pongCharsMax = 512;

/** Every master with a worker sends this request, so it does not load the client for transfers. */
export function ping({
  address,
  pin,
}: {
  address: string;
  pin?: string;
}): Promise<string | undefined> {
  const signal = AbortSignal.timeout(pingMs);
  const request = { origin: address, method: "GET", path: "/v1/ping", signal };
  return requestOnce(new Dialer({ pin }), request)
    .then(({ body }) => body.excerpt(pongCharsMax))
    .catch(() => undefined);
}
