// An HTTP transport on node:http, for a process that makes a few calls and exits. Loading `fetch` or undici
// takes longer than all the rest of `skein status`, and only the SDK needs their speed with many concurrent
// calls.

import type { Agent, ClientRequest, IncomingMessage } from "node:http";
import type { Transport, TransportRequest, TransportResponse } from "../../client/index.ts";
import { Dialer } from "../../lib/tls/dialer.ts";

/** How long an unused connection is kept, as by Node's own agent. */
const idleMs = 5_000;

/** Creates a transport whose connections the dialer opens. Unused connections do not keep the process alive. */
export function httpTransportBy(dialer: Dialer): Transport {
  const agents = new Map<string, Agent>();
  return async (request) => {
    const { method, headers, body, signal } = request;
    signal?.throwIfAborted();
    // Since Node 22, importing node:http evaluates all its exports, which loads undici. This call does not.
    const http = process.getBuiltinModule("node:http");
    const url = new URL(request.url);
    const agent = agents.get(url.origin) ?? new http.Agent({ keepAlive: true, timeout: idleMs });
    agents.set(url.origin, agent);
    // If the agent has no free connection, it calls this before `request` returns. The dialer adds TLS.
    Object.assign(agent, { createConnection: dialer.connectionTo(url, signal) });
    const call = http.request({
      agent,
      method,
      path: url.pathname + url.search,
      headers: { host: url.host, ...headers },
      ...(signal && { signal }),
    });
    const answer = answerTo(call, request);
    if (request.stream)
      sendStream(call, request.stream).catch((error: Error) => call.destroy(error));
    else call.end(body);
    return answer;
  };
}

/** For the cluster's own token, and masters on this machine. */
export const httpTransport: Transport = httpTransportBy(new Dialer());

/**
 * As client/transport.ts requires, a broken or silent connection is an error, both before and during the
 * response.
 */
function answerTo(
  call: ClientRequest,
  { silenceMs }: TransportRequest,
): Promise<TransportResponse> {
  return new Promise((resolve, reject) => {
    call.setTimeout(silenceMs, () =>
      call.destroy(
        Object.assign(new Error(`no data received for ${silenceMs} ms`), { wasOpen: true }),
      ),
    );
    call.on("error", reject);
    call.once("response", (response) => resolve(asAnswer(response)));
  });
}

/** A master that refuses an upload responds early. The rest is then not sent. */
async function sendStream(call: ClientRequest, stream: AsyncIterable<Uint8Array>): Promise<void> {
  let isOver = false;
  let wake = () => {};
  const stop = () => {
    isOver = true;
    wake();
  };
  call.on("drain", () => wake()).once("close", stop);
  call.once("response", (response) => {
    stop();
    response.once("end", () => call.writableEnded || call.destroy());
  });
  for await (const chunk of stream) {
    if (!isOver && !call.write(chunk)) await new Promise<void>((resolve) => (wake = resolve));
    if (isOver) return;
  }
  call.end();
}

function asAnswer(response: IncomingMessage): TransportResponse {
  const bytes = async () => {
    const chunks: Uint8Array[] = [];
    for await (const chunk of response) chunks.push(chunk as Uint8Array);
    return Buffer.concat(chunks);
  };
  return {
    status: response.statusCode ?? 0,
    header: (name) => {
      const value = response.headers[name];
      return Array.isArray(value) ? value[0] : value;
    },
    body: response,
    bytes,
    text: async () => (await bytes()).toString(),
  };
}
