// `skein/producer` under the export condition "node". It is the same producer, whose enqueues also use a link.
// Bundles for browsers and edge runtimes get index.ts, and so none of the link's code.

import { chunksOf, type LinkPool, type LinkResponse } from "../link/link-pool.ts";
import { poolKey, sharedPool } from "../link/shared-pools.ts";
import { checkCall } from "../options/checker/check-call.ts";
import { linkHeader } from "../protocol/routes/link.ts";
import { isFetchDirect, isFetchUnused } from "./direct-fetch.ts";
import { byFetch, type Exchange, type Received } from "./fetch-send.ts";
import { producerNames, producerOver, type Producer, type ProducerOptions } from "./producer.ts";

export { defineTopic } from "../protocol/topics/topic.ts";
export { SkeinError } from "../protocol/errors.ts";

export function createProducer<App = unknown>(options: ProducerOptions = {}): Producer<App> {
  checkCall("createProducer", [producerNames], arguments);
  return producerOver(options, isNode() ? byLink() : byFetch);
}

/** Bun, Deno and workerd also match the condition, but implement only a part of Node's sockets. */
function isNode(): boolean {
  // This layer has no types for Node.
  const { process } = globalThis as { process?: { getBuiltinModule?: unknown } };
  const isOther = ["Bun", "Deno", "WebSocketPair"].some((name) => name in globalThis);
  return process?.getBuiltinModule !== undefined && !isOther;
}

/** It serves one producer, and so one token. */
function byLink(): Exchange {
  const pools = new Map<string, LinkPool>();
  return async (origin, request, headers, signal, sending) => {
    // A request that follows another must stay on that one's link.
    if (!sending.order?.after && !isFetchDirect())
      return byFetch(origin, request, headers, signal, sending);
    let pool = pools.get(origin);
    if (!pool) pools.set(origin, (pool = poolFor(origin, headers["authorization"])));
    const { method, path, body = "" } = request;
    const { order, alarm, fresh } = sending;
    const onLink = { method, path, headers, body, signal, order, alarm, fresh };
    const sent = pool.send(onLink);
    const response = sent && (await sent);
    if (response) return receivedOf(response);
    const fetched = await byFetch(origin, request, headers, signal, sending);
    if (fetched.status < 300 && fetched.header(linkHeader)) pool.offered(onLink);
    return fetched;
  };
}

function poolFor(origin: string, authorization = ""): LinkPool {
  const pool = sharedPool(poolKey(origin, authorization), origin);
  if (pool.users < Infinity && isFetchUnused()) pool.offered();
  pool.users = Infinity;
  return pool;
}

function receivedOf(response: LinkResponse): Received {
  const { status, headers, text } = response;
  const reader = () => {
    const chunks = chunksOf(response);
    return { read: () => chunks.next() };
  };
  return { status, header: (name) => headers[name], text: () => text, reader };
}
