// GET /v1/payloads/:hash: downloads of stored payloads, with range support, wherever their bytes are.

import type { OutgoingHttpHeaders } from "node:http";
import { buffer } from "node:stream/consumers";
import { noteDroppedBuffer } from "../../../lib/forced-gc.ts";
import { parseRange } from "../../../payloads/parse-range.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { routes } from "../../../protocol/routes.ts";
import type { Master } from "../../wiring/parts.ts";
import { fromPeerHeader, relayedRead } from "../../masters/peers/peer-http.ts";
import { hasAlready } from "../http/get-response.ts";
import { answered, type ApiContext, type Call } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { sendProblem } from "../http/problems.ts";
import { streamResponse } from "../http/stream-response.ts";
import type { Bearer } from "../../access/bearer.ts";

type Exchange = Pick<Call<"payload">, "request" | "reply">;

export interface Download {
  readonly hash: string;
  readonly type?: string;
  readonly headers: OutgoingHttpHeaders;
}

/** A hash's bytes never change. They are untrusted, so a browser must not render them. */
const byHash = {
  "cache-control": "private, max-age=31536000, immutable",
  "content-disposition": "attachment",
};

export async function handlePayload(
  context: ApiContext,
  call: Call<"payload">,
): Promise<typeof answered> {
  const { master } = context;
  const { hash } = call.params;
  if (!isKnownTo(master, call.bearer, hash))
    throw missing(master, `Payload ${hash} is not stored.`);
  return sendPayload(context, call, { hash, headers: byHash });
}

/** False only for an app, to which the payloads of other jobs are missing (D20). */
export function isKnownTo({ loop, appPayloads }: Master, { scope }: Bearer, hash: string): boolean {
  return loop.peek((state) => appPayloads.knows(state, scope, hash));
}

export async function sendPayload(
  context: ApiContext,
  { request, reply }: Exchange,
  { hash, type = "application/octet-stream", headers: own }: Download,
): Promise<typeof answered> {
  const { master } = context;
  const { finder, traffic } = master.relay;
  const size = await sizeFor(master, request, hash);
  const etag = `"${hash}"`;
  const withoutBody = (status: number, headers: OutgoingHttpHeaders): typeof answered => {
    if (reply.sent) return answered;
    reply.hijack();
    reply.raw.writeHead(status, { ...context.reads.headers(), ...headers }).end();
    return answered;
  };
  if (hasAlready(request, etag)) return withoutBody(304, { ...own, etag });
  const whole = { "content-length": size, "accept-ranges": "bytes", ...own, etag };
  if (request.method === "HEAD") return withoutBody(200, { "content-type": type, ...whole });
  // A resumed download must not join the halves of two files that had the same name.
  const isSame = (request.headers["if-range"] ?? etag) === etag;
  const range = isSame ? parseRange(request.headers.range, size) : undefined;
  if (range === "outside") {
    reply.header("content-range", `bytes */${size}`);
    sendProblem(reply, new SkeinError("bad_request", `The payload is ${size} bytes long.`), 416);
    return answered;
  }
  const part = range && {
    "content-length": range.end - range.start,
    "content-range": `bytes ${range.start}-${range.end - 1}/${size}`,
  };
  const options = { reply, type, status: range ? 206 : 200, headers: { ...whole, ...part } };
  return streamResponse(context, options, async (body) => {
    const pieces = isDiskOnly(master, request)
      ? await finder.openOwn(hash, body.signal, range)
      : await finder.open({ hash, size }, body.signal, range);
    if (!pieces) throw missing(master, `Payload ${hash} is no longer stored.`);
    for await (const piece of pieces) {
      traffic.sentBytes += piece.length;
      await body.write(piece);
      noteDroppedBuffer(piece);
    }
  });
}

/** Reads at most the first `length` bytes of a payload. `size` is that of the whole payload. */
export async function readStart(
  master: Master,
  request: Exchange["request"],
  { hash, length, signal }: { hash: string; length: number; signal: AbortSignal },
): Promise<{ readonly bytes: Buffer; readonly size: number }> {
  const size = await sizeFor(master, request, hash);
  const range = { start: 0, end: Math.min(size, length) };
  const pieces = await master.relay.finder.open({ hash, size }, signal, range);
  if (!pieces) throw missing(master, `Payload ${hash} is no longer stored.`);
  return { bytes: await buffer(pieces), size };
}

/** A peer is served only from this disk. Otherwise two masters that lack it would ask each other forever. */
function isDiskOnly({ loop }: Master, { headers }: Exchange["request"]): boolean {
  const peer = headers[fromPeerHeader];
  return peer !== undefined && !(peer === relayedRead && loop.leads);
}

async function sizeFor(
  master: Master,
  request: Exchange["request"],
  hash: string,
): Promise<number> {
  const { payloads, relay, blobs, loop } = master;
  let size: number | undefined;
  if (isDiskOnly(master, request)) size = payloads.size(hash);
  else if (request.method === "HEAD" && request.routeOptions.url === routes.payload.path) {
    // A worker sends HEAD before each upload. It must not wait, and must upload a payload whose holders are unreachable.
    size = await relay.finder.size(hash, { silenceMsMax: 0 });
    if (size !== undefined && blobs.has(hash)) blobs.touch(hash);
    // A report that had to wait for the store would hold up all later ones of its worker.
    else if (master.objects.database && !master.store?.has(hash)) size = undefined;
    else size = loop.leads ? payloads.size(hash) : size;
    // An upload that the store has refused must be repeated. Otherwise its outcome would not wait for the store (O15).
    if (blobs.isDueInStore(hash) && !loop.peek((state) => state.payloads.has(hash)))
      size = undefined;
  } else {
    size = await relay.finder.size(hash);
    const away = size === undefined && loop.leads && relay.finder.mayReturn(hash);
    if (away) throw away;
  }
  if (size === undefined) throw missing(master, `Payload ${hash} is not stored.`);
  return size;
}

/** Only the leader can determine that no copy of a payload exists, so a standby redirects to it. */
function missing(master: Master, message: string): SkeinError {
  if (!master.loop.leads) return notLeading(master);
  return new SkeinError("not_found", message, {
    hint: "It was freed, or its last copy was lost. Upload it again, or rerun its job.",
  });
}
