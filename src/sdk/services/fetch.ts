// `skein.fetch`: sends an HTTP request to a service, and streams both ways.
//
// The response is passed on as it is. Redirects are not followed and bodies are not decompressed, so a web
// app can return it to its own client.

import type { TransportResponse } from "../../client/index.ts";
import { abortReason, onAbort } from "../../client/wait.ts";
import { isStream } from "../../files/source.ts";
import { asError } from "../../lib/as-error.ts";
import type { HttpHeaders } from "../../lib/http/request.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { callHeaders } from "../../protocol/services/calls.ts";
import { serviceNameProblem } from "../../protocol/services/names.ts";
import type { GatewayCall, GatewayCalls } from "./gateway-calls.ts";

/** The same options as for the global `fetch`. A `Request` is also accepted. */
export interface FetchInit extends Pick<RequestInit, "method" | "headers" | "signal"> {
  /** The body of the request, which may also be an async iterable of bytes. */
  readonly body?: RequestInit["body"] | AsyncIterable<Uint8Array>;
}

const repeatableMethods = new Set(["GET", "HEAD", "OPTIONS", "PUT", "DELETE"]);
/** These fields describe one connection, or are Skein's own. */
const notPassed = /^(connection|keep-alive|transfer-encoding|upgrade|expect|skein-.*)$/;
/** A gateway passes on up to 999, but a Response cannot have more than this. */
const statusMax = 599;
const withoutBody = new Set([204, 205, 304]);

export async function fetchService(
  gateways: GatewayCalls,
  service: string,
  path: string,
  { method = "GET", headers: given = {}, body: content = null, signal }: FetchInit,
): Promise<Response> {
  checkTarget(service, path);
  if (signal?.aborted) throw abortReason(signal);
  // A Request checks the fields, and adds the type of a form or a text.
  const isStreamed = isStream(content);
  const init = { method, headers: given, body: isStream(content) ? new Uint8Array() : content };
  const request = new Request(`http://${service}.invalid${path}`, init);
  const { pathname, search } = new URL(request.url);
  const headers = Object.fromEntries(
    [...request.headers].filter(([name]) => !notPassed.test(name)),
  );
  headers[callHeaders.to] = service;
  const own = new AbortController();
  const body = await bodyOf(content, request, own);
  if (content instanceof Blob) headers["content-length"] = String(content.size);
  const unlink = signal ? onAbort(signal, () => own.abort(abortReason(signal))) : () => {};
  if (signal?.aborted) own.abort(abortReason(signal));
  const mayRepeat = repeatableMethods.has(request.method) || "idempotency-key" in headers;
  try {
    return await gateways.send({
      to: service,
      method: request.method,
      path: pathname + search,
      headers,
      body,
      isStreamed,
      isRepeatable: mayRepeat,
      repeatHint:
        "If the call is safe to retry, set an Idempotency-Key header and use a body that is not a stream.",
      signal: own.signal,
      read: async (response, received) => {
        if (response.status > statusMax) {
          // Aborting closes the connection, and keeps this error from being mistaken for a broken connection.
          own.abort(oddStatus(service, response.status));
          throw abortReason(own.signal);
        }
        const head = { status: response.status, headers: headersOf(received) };
        if (request.method !== "HEAD" && !withoutBody.has(response.status))
          return new Response(streamOf(response, { service, own, unlink }), head);
        await response.bytes();
        unlink();
        return new Response(null, head);
      },
    });
  } catch (error) {
    unlink();
    throw error;
  }
}

function checkTarget(service: string, path: string): void {
  if (serviceNameProblem(service) !== undefined) {
    throw new SkeinError(
      "unknown_service",
      `${JSON.stringify(service)} is not a valid service name.`,
    );
  }
  if (path.startsWith("/")) return;
  throw new SkeinError("invalid", `${JSON.stringify(path)} is not a valid path.`, {
    hint: "Start it with a slash, as in /users?page=2.",
  });
}

function oddStatus(service: string, status: number): SkeinError {
  const message = `${service} responded with the invalid HTTP status ${status}.`;
  return new SkeinError("call_broken", message, { hint: `Use a status from 200 to ${statusMax}.` });
}

/** A body that fails aborts the call, so that its error is not taken for a broken connection. */
async function bodyOf(
  content: FetchInit["body"],
  request: Request,
  own: AbortController,
): Promise<GatewayCall<unknown>["body"]> {
  if (content === null) return null;
  if (!(content instanceof Blob) && !isStream(content))
    return new Uint8Array(await request.arrayBuffer());
  return async function* () {
    try {
      yield* content instanceof Blob ? content.stream() : (content as AsyncIterable<Uint8Array>);
    } catch (error) {
      own.abort(asError(error));
      throw error;
    }
  };
}

function headersOf(headers: HttpHeaders): Headers {
  const all = new Headers();
  for (const [name, values = []] of Object.entries(headers)) {
    if (!notPassed.test(name)) for (const value of [values].flat()) all.append(name, value);
  }
  return all;
}

interface Reading {
  readonly service: string;
  readonly own: AbortController;
  readonly unlink: () => void;
}

function streamOf({ body }: TransportResponse, { service, own, unlink }: Reading): ReadableStream {
  const chunks = body[Symbol.asyncIterator]();
  return new ReadableStream<Uint8Array>({
    pull: async (controller) => {
      const next = await chunks.next().catch((cause: unknown) => {
        unlink();
        if (own.signal.aborted) throw abortReason(own.signal);
        const message = `The response from ${service} was truncated.`;
        throw new SkeinError("call_broken", message, {
          cause,
          hint: `Check \`skein logs ${service}\`.`,
        });
      });
      // A chunk may share its memory with other data of the connection.
      if (!next.done) return controller.enqueue(new Uint8Array(next.value));
      unlink();
      controller.close();
    },
    cancel: () => {
      unlink();
      own.abort(new Error("the reader cancelled the response"));
    },
  });
}
