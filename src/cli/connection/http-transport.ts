// An HTTP transport on node:http, for a process that makes a few calls and exits. Loading `fetch` or undici
// takes longer than all the rest of `skein status`, and only the SDK needs their speed with many concurrent
// calls.

import type { ClientRequest, IncomingMessage } from "node:http";
import type { Transport, TransportRequest, TransportResponse } from "../../client/index.ts";

export const httpTransport: Transport = async (request) => {
  const { method, url, headers, body, signal } = request;
  signal?.throwIfAborted();
  // Since Node 22, importing node:http evaluates all its exports, which loads undici. This call does not.
  const http = process.getBuiltinModule(url.startsWith("https:") ? "node:https" : "node:http");
  const call = http.request(url, { method, headers: { ...headers }, ...(signal && { signal }) });
  const answer = answerTo(call, request);
  call.end(body);
  return answer;
};

/**
 * As client/transport.ts requires, a broken or silent connection is an error, both before and during the
 * response.
 */
function answerTo(
  call: ClientRequest,
  { silenceMs }: TransportRequest,
): Promise<TransportResponse> {
  return new Promise((resolve, reject) => {
    call.setTimeout(silenceMs, () => call.destroy(new Error(`no byte for ${silenceMs} ms`)));
    call.once("error", reject);
    call.once("response", (response) => resolve(asAnswer(response)));
  });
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
