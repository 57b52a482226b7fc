// `skein/producer` under the export condition "node". It is the same producer, whose enqueues also use a link.
// Bundles for browsers and edge runtimes get index.ts, and so none of the link's code.

import { chunksOf } from "../link/link.ts";
import { Links } from "../link/links.ts";
import { linkHeader } from "../protocol/routes/link.ts";
import { byFetch, type Exchange } from "./fetch-send.ts";
import { isFetchDirect } from "./direct-fetch.ts";
import { producerOver, type Producer, type ProducerOptions } from "./producer.ts";

export { SkeinError } from "../protocol/errors.ts";

/** A program may create a producer per request, and never closes one. So those with the same token share a link. */
const shared = new Map<string, Links>();
const sharedMax = 256;

export function createProducer<App = unknown>(options: ProducerOptions = {}): Producer<App> {
  return producerOver(options, isNode() ? byLink : byFetch);
}

/** Bun, Deno and workerd also match the condition, but implement only a part of Node's sockets. */
function isNode(): boolean {
  // This layer has no types for Node.
  const { process } = globalThis as { process?: { getBuiltinModule?: unknown } };
  const isOther = ["Bun", "Deno", "WebSocketPair"].some((name) => name in globalThis);
  return process?.getBuiltinModule !== undefined && !isOther;
}

const byLink: Exchange = async (origin, request, headers, signal, sending) => {
  const { path, body = "" } = request;
  // A request that follows another must stay on that one's link.
  const links = sending.order?.after || isFetchDirect() ? linksOf(origin, headers) : undefined;
  const linked = links?.send({ path, headers, body, signal, ...sending });
  if (!linked) {
    const response = await byFetch(origin, request, headers, signal, sending);
    if (response.status < 300 && response.headers.get(linkHeader)) links?.offered();
    return response;
  }
  const response = await linked;
  const chunks = chunksOf(response);
  return {
    status: response.status,
    headers: { get: (name) => response.headers[name] },
    body: { getReader: () => ({ read: () => chunks.next() }) },
    text: async () => response.text,
  };
};

function linksOf(origin: string, { authorization }: Record<string, string>): Links {
  const key = `${origin} ${authorization}`;
  const links = shared.get(key) ?? new Links(origin);
  // A forgotten link closes when it is idle.
  if (shared.size > sharedMax) shared.clear();
  shared.set(key, links);
  return links;
}
