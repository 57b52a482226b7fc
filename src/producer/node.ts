// `skein/producer` under the export condition "node". It is the same producer, whose enqueues also use a link.
// Bundles for browsers and edge runtimes get index.ts, and so none of the link's code.

import { chunksOf } from "../link/channel.ts";
import { channelKey, sharedChannel } from "../link/shared-channels.ts";
import { checkCall } from "../protocol/calls/check-call.ts";
import { linkHeader } from "../protocol/routes/link.ts";
import { byFetch, type Exchange } from "./fetch-send.ts";
import { isFetchDirect, isFetchUnused } from "./direct-fetch.ts";
import { producerNames, producerOver, type Producer, type ProducerOptions } from "./producer.ts";

export { defineTopic } from "../protocol/topics/topic.ts";
export { SkeinError } from "../protocol/errors.ts";

export function createProducer<App = unknown>(options: ProducerOptions = {}): Producer<App> {
  checkCall("createProducer", [producerNames], arguments);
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
  const { method, path, body = "" } = request;
  // A request that follows another must stay on that one's link.
  const mayLink = sending.order?.after || isFetchDirect();
  const key = channelKey(origin, headers["authorization"] ?? "");
  const channel = mayLink ? sharedChannel(key, origin) : undefined;
  if (channel && channel.users < Infinity) {
    channel.users = Infinity;
    if (isFetchUnused()) channel.offered();
  }
  const onLink = { method, path, headers, body, signal, ...sending };
  const sent = channel?.send(onLink);
  const response = sent && (await sent);
  if (!response) {
    const fetched = await byFetch(origin, request, headers, signal, sending);
    if (fetched.status < 300 && fetched.headers.get(linkHeader)) channel?.offered(onLink);
    return fetched;
  }
  const chunks = chunksOf(response);
  return {
    status: response.status,
    headers: { get: (name) => response.headers[name] },
    body: { getReader: () => ({ read: () => chunks.next() }) },
    text: async () => response.text,
  };
};
