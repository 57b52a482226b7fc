// Sends what a module's `fetch` has returned. It leaves the response as it is, so that one without a stream
// can be returned again.

import type { ServerResponse } from "node:http";
import type { Readable } from "node:stream";
import { FastResponse, sendNodeResponse } from "srvx/node";

/** What every kind of response has: Node's, that of srvx, and the classes of libraries such as GraphQL Yoga. */
type AnyResponse = Pick<Response, "status" | "statusText" | "headers" | "url" | "arrayBuffer"> & {
  readonly body?: unknown;
};

export async function sendResponse(res: ServerResponse, returned: unknown): Promise<void> {
  if (!isResponse(returned)) throw new TypeError("fetch did not return a Response");
  const { status, statusText, headers, body } = (await copyOf(returned))._toNodeResponse();
  const stream = streamOf(body);
  if (stream?.locked) {
    throw new TypeError(
      "the body of this Response has already been read. Create a new Response for each call",
    );
  }
  res.writeHead(status, statusText, headers);
  if (!stream) return void res.end(body);
  // Node buffers the headers until the first chunk, which may be an hour away. `flushHeaders` would write them as
  // UTF-8.
  setImmediate(() => res.writableEnded || res.destroyed || res.write("", "latin1"));
  await sendNodeResponse(res, new FastResponse(stream));
}

function isResponse(value: unknown): value is AnyResponse {
  const { status, headers } = (value ?? {}) as Partial<AnyResponse>;
  return typeof status === "number" && typeof headers?.get === "function";
}

/** Sending consumes an srvx response, so without a copy the next caller could get a 200 instead of a 403. */
async function copyOf(response: AnyResponse): Promise<FastResponse> {
  // The method is internal to srvx. Its public ways of copying turn a short body into a stream, without a length.
  const { _withHeaders: copy } = response as Partial<FastResponse>;
  if (copy) return copy.call(response, response.headers);
  const { status, statusText, body } = response;
  const whole = body === undefined ? await response.arrayBuffer() : body;
  const init = { status, statusText, headers: fieldsOf(response) };
  return new FastResponse(streamOf(whole) ?? (whole as ArrayBuffer | null), init);
}

/** Returns undefined for a body that is already fully in memory. */
function streamOf(body: unknown): ReadableStream | undefined {
  if (body instanceof ReadableStream) return body;
  const { getReader, pipe } = (body ?? {}) as Partial<ReadableStream & Readable>;
  // srvx converts a stream of Node, although its types for browsers do not say so.
  if (!getReader) return pipe && (new FastResponse(body as ReadableStream).body ?? undefined);
  const reader = (body as ReadableStream<unknown>).getReader();
  return new ReadableStream({
    async pull(to) {
      const { done, value } = await reader.read();
      if (done) to.close();
      else to.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
}

/**
 * Other classes join the cookies when their headers are iterated. `raw` is node-fetch's way to read them separately.
 */
function fieldsOf(response: AnyResponse): [string, string][] {
  const headers: Partial<Headers> & { raw?(): Record<string, string[]> } = response.headers;
  const cookies = headers.getSetCookie?.() ?? headers.raw?.()["set-cookie"];
  const dropped = isDecoded(response) ? ["content-encoding", "content-length"] : [];
  if (cookies) dropped.push("set-cookie");
  return [
    ...[...response.headers].filter(([name]) => !dropped.includes(name.toLowerCase())),
    ...(cookies ?? []).map((cookie): [string, string] => ["set-cookie", cookie]),
  ];
}

/**
 * Node's `fetch` decompresses a body, but keeps the fields that describe the compressed one. Middleware copies
 * them to a new response, where nothing shows that they are wrong. So they are removed at once, as in Deno.
 */
export function withTrueFields(fetch: typeof globalThis.fetch): typeof globalThis.fetch {
  return async (...all) => {
    const response = await fetch(...all);
    return isDecoded(response) ? correctFields(response) : response;
  };
}

function correctFields(response: Response): Response {
  const clone = response.clone.bind(response);
  return Object.defineProperties(response, {
    headers: { value: new Headers(fieldsOf(response)), configurable: true },
    clone: { value: () => correctFields(clone()), configurable: true, writable: true },
  });
}

const decodedCodings = new Set(["gzip", "x-gzip", "deflate", "br", "zstd"]);

/** Only a response that was fetched has a URL. */
function isDecoded({ url, body, headers }: AnyResponse): boolean {
  const codings = url && body ? headers.get("content-encoding")?.split(",") : undefined;
  return codings?.every((coding) => decodedCodings.has(coding.trim().toLowerCase())) ?? false;
}
