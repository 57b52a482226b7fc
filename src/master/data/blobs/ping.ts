// Asks a port of a worker who listens there. port-probe.ts decides which addresses may be asked.

import { get } from "node:http";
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
  const url = new URL(address);
  const signal = AbortSignal.timeout(pingMs);
  const createConnection = new Dialer({ pin }).connectionTo(url, signal);
  return new Promise((resolve) => {
    const headers = { host: url.host, connection: "close" };
    const request = get({ path: "/v1/ping", headers, createConnection, signal }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (piece: string) => {
        text += piece;
        if (text.length > pongCharsMax) request.destroy();
      });
      response.on("close", () => resolve(text));
    });
    // Node reports an upgrade only by closing the request.
    signal.addEventListener("abort", () => resolve(undefined));
    request.on("error", () => resolve(undefined));
  });
}
