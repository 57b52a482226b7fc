// Follows a tenant's jobs, and relays them or a job's stream to a browser as server-sent events.
//
// One response is one connection to the leader. When that ends, so does the response, and the browser reconnects
// with Last-Event-ID. An EventSource does so after a 200 or a network error, but gives up after any other status. So
// an outage is an empty 200, and the end of a job is a last event whose id gets 204.

import {
  checkTenant,
  followPath,
  jobChanges,
  type FollowOptions,
  type FollowSelection,
} from "../client/follow.ts";
import { MessageReader } from "../client/message-reader.ts";
import { namedJobPath } from "../client/named/named-job.ts";
import { connectMs, type ReadBody } from "../client/named/named-stream.ts";
import type { SendNamed } from "../client/named/tries.ts";
import type { NamedCallOptions, ResponseOptions } from "../client/named/types.ts";
import { queryText } from "../client/query.ts";
import { closable, type ResponseBody } from "../client/resume.ts";
import { isRetryable } from "../client/retry.ts";
import { toPlain } from "../values/decode.ts";
import type { StreamEnd, StreamEvent, StreamItem } from "../values/stream-items.ts";
import { invalid, SkeinError } from "../protocol/errors.ts";

interface Message {
  readonly event: string;
  readonly id?: string;
  readonly data: string;
}

/** Returns the JSON that the browser gets for a message of the leader. */
type Show = (message: Message) => string;

const uncached = { "cache-control": "no-store, no-transform" };
const headers = { ...uncached, "content-type": "text/event-stream", "x-accel-buffering": "no" };
const utf8 = new TextEncoder();

export function followCalls(send: SendNamed) {
  return {
    follow: (given: FollowOptions) =>
      closable(given, (options) => {
        const call = { callTimeout: connectMs, signal: options.signal };
        return jobChanges((path) => openEvents(send, path, call), options);
      }),
    response: async (request: Request, given: FollowSelection) =>
      relay(send, request, followPath({ ...given }, lastEventId(request)), ({ data }) => data),
  };
}

export async function jobResponse(
  send: SendNamed,
  request: Request,
  { task, id, tenant }: ResponseOptions & Readonly<Record<"task" | "id", string>>,
): Promise<Response> {
  const after = lastEventId(request);
  // The leader checks the tenant, because the id or the cursor may lead to another job at each reconnect.
  const path = `${namedJobPath(task, id)}/stream${queryText({ tenant: checkTenant(tenant), after })}`;
  if (after?.endsWith(".done")) return new Response(null, { status: 204, headers: uncached });
  try {
    return await relay(send, request, path, showItem);
  } catch (error) {
    if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
    if (after === undefined) return new Response(null, { status: 404, headers: uncached });
    const end = JSON.stringify({ kind: "end", state: "deleted" } satisfies StreamEvent);
    return new Response(`id: deleted.done\ndata: ${end}\n\n`, { headers });
  }
}

/** @throws SkeinError `invalid` */
function lastEventId(request: Request): string | undefined {
  if (typeof request?.headers?.get === "function")
    return request.headers.get("last-event-id") || undefined;
  throw invalid(
    "The first argument of response must be a web Request.",
    "In Hono, pass c.req.raw. In Express or node:http, pass new Request(url, { headers: req.headers }).",
  );
}

/** The error of a job and the message of a gap are for operators. */
function showItem({ event, data }: Message): string {
  if (event === "gap") return JSON.stringify({ kind: "gap" } satisfies StreamEvent);
  if (event === "end") {
    const { state }: StreamEnd = JSON.parse(data);
    return JSON.stringify({ kind: "end", state } satisfies StreamEvent);
  }
  const { cursor: _cursor, ...item }: StreamItem = JSON.parse(toPlain(data));
  return JSON.stringify(item);
}

/** @throws SkeinError if a reconnect would not help */
async function relay(send: SendNamed, request: Request, path: string, show: Show) {
  const closed = new AbortController();
  const signal = AbortSignal.any([closed.signal, request.signal]);
  // The delay is jittered, so that the pages do not all reconnect at the same time after a failover.
  const retry = `retry: ${500 + Math.floor(Math.random() * 1_000)}\n\n`;
  const texts = textsOf(() => openEvents(send, path, { signal }), show);
  let first: string;
  try {
    first = (await texts.next()).value ?? "";
  } catch (error) {
    const isRefusal = error instanceof SkeinError && !isRetryable(error) && !signal.aborted;
    if (isRefusal) throw error;
    const why = error instanceof SkeinError ? error.code : "unreachable";
    return new Response(`: ${why}\n${retry}`, { headers });
  }
  const body = new ReadableStream<Uint8Array>({
    start: (out) => out.enqueue(utf8.encode(retry + first)),
    async pull(out) {
      // The browser's next request finds out what has happened.
      const text = (await texts.next().catch(() => undefined))?.value;
      if (closed.signal.aborted) return;
      if (text === undefined) out.close();
      else out.enqueue(utf8.encode(text));
    },
    cancel: () => closed.abort(),
  });
  return new Response(body, { headers });
}

/** A tick becomes an event without data, which keeps proxies from timing out and detects a page that has closed. */
async function* textsOf(
  open: () => Promise<ResponseBody>,
  show: Show,
): AsyncGenerator<string, undefined> {
  const messages = new MessageReader<Message>((json) => json);
  for await (const chunk of (await open()).body) {
    let text = "";
    for (const message of messages.push(chunk)) {
      text += message.id === undefined ? ":\n" : `id: ${message.id}\n`;
      text += message.event === "tick" ? "\n" : `data: ${show(message)}\n\n`;
    }
    if (text !== "") yield text;
  }
}

/** Opens a stream through any kind of connection. */
async function openEvents(
  send: SendNamed,
  path: string,
  options: NamedCallOptions,
): Promise<ResponseBody> {
  // That is the response to a request with `streams`.
  const read = (await send(
    { method: "GET", path, streams: true },
    "the jobs",
    options,
  )) as ReadBody;
  return { body: read(options.signal) };
}
