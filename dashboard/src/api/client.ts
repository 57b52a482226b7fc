// The page's only data source: Skein's regular client, with this browser's session. It fails over to another
// master when its own stops responding.

import { pageTransport, SkeinError } from "../../../src/client/index.ts";
import type { Transport } from "../../../src/client/index.ts";
import { onlyFromMaster } from "../../../src/client/transport.ts";
import { errorIn } from "../../../src/protocol/responses.ts";
import { noteDate } from "./clock.ts";
import { freshness } from "./freshness.ts";
import { noteLoggedOut } from "./logged-out.ts";
import { isMounted, mountedTransport } from "./mount.ts";
import { createPageClient } from "./page-client.ts";
import { isSecure, mayUse, sessionHeader } from "./roaming.ts";

const sendToMaster: Transport = async (request) => {
  const header = await sessionHeader(request.url);
  const response = await onlyFromMaster(await pageTransport(() => header)(request));
  // The client would take a 401 from a learned master for a wrong address. But only this cluster lets the page read one.
  const refusal = response.status === 401 ? errorIn(response, await response.text()) : undefined;
  if (refusal) noteLoggedOut({ why: refusal.details.ended && refusal.message });
  return response;
};

const send = isMounted ? mountedTransport : sendToMaster;

/** A transport that records which master responds and what time its clock shows. */
const watched: Transport = async (request) => {
  const asked = Date.now();
  try {
    const response = await send(request);
    const index = response.header("skein-index");
    noteDate(response.header("date"), asked, Date.now());
    // The application itself responds if the masters are down.
    if (isMounted && index === undefined) freshness.missed();
    else freshness.heard(new URL(request.url).host, Number(index) || 0);
    return response;
  } catch (error) {
    if (!request.signal?.aborted) freshness.missed();
    throw error;
  }
};

/** Queries are refetched anyway, so longer retries would only hide an outage. */
const retryMs = 4_000;

/** Retries for longer under one idempotency key, for actions that a second click would duplicate. */
export const untilDone = { retryMs: 60_000 };

export const client = createPageClient({
  masters: [location.origin],
  accepts: (origin) => !isMounted && mayUse(origin),
  // Another machine can vanish without closing its connections, and only a probe notices that.
  transport: isSecure && !isMounted ? Object.assign(watched, { aside: send }) : watched,
  retryMs,
});

export function isUnauthorized(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "unauthorized";
}
