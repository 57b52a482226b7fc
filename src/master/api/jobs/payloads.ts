// PUT and GET /v1/payloads/:hash: uploads and downloads of stored payloads, with range support.

import type { IncomingMessage } from "node:http";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Master } from "../../parts.ts";
import { notLeading } from "../http/not-leading.ts";
import { fromPeerHeader } from "../../peers/peer-http.ts";
import { hasAlready } from "../http/get-response.ts";
import { answered, type ApiContext, type Call, type RouteResponse } from "../http/handler.ts";
import { sendProblem } from "../http/problems.ts";
import { streamResponse } from "../http/stream-response.ts";

export async function handlePutPayload(
  context: ApiContext,
  call: Call<"putPayload">,
): Promise<RouteResponse<"putPayload">> {
  // Disk usage is not checked here: results also use this route, and they are never refused (J7).
  const { master } = context;
  // The leader must have a payload before it can write an entry that refers to it.
  if (!master.loop.leads) throw notLeading(master);
  const { hash } = call.params;
  const request = call.request.raw;
  const length = Number(request.headers["content-length"] ?? 0);
  if (length > limits.payloadBytesMax) {
    throw new SkeinError("too_large", `A payload has at most ${limits.payloadBytesMax} bytes.`);
  }
  const size = await master.payloads.put(hash, bodyOf(request), {
    maxBytes: limits.payloadBytesMax,
    bytes: length,
  });
  await master.copies.secure([hash]);
  return { hash, size };
}

/** Yields the body. Stopping early keeps the connection open, so an error response can still be sent. */
async function* bodyOf(request: IncomingMessage): AsyncGenerator<Uint8Array> {
  for await (const chunk of request.iterator({ destroyOnReturn: false })) yield chunk as Buffer;
}

export async function handlePayload(
  context: ApiContext,
  call: Call<"payload">,
): Promise<RouteResponse<"payload">> {
  const { master } = context;
  const { request, reply } = call;
  const { hash } = call.params;
  // A peer is served only from this disk. Otherwise two masters that lack it would ask each other forever.
  const { payloads, copies } = master;
  const source = request.headers[fromPeerHeader] === undefined ? copies : payloads;
  const isHead = request.method === "HEAD";
  // A worker sends HEAD before each upload, so a dead master must not make it wait.
  const size = await source.size(hash, isHead ? { patienceMs: 0 } : {});
  if (size === undefined) throw missing(master, `Payload ${hash} is not stored.`);
  const tag = `"${hash}"`;
  const immutable = "private, max-age=31536000, immutable";
  if (hasAlready(request, tag)) {
    reply.hijack();
    const headers = { ...context.reads.headers(), etag: tag, "cache-control": immutable };
    reply.raw.writeHead(304, headers).end();
    return answered;
  }
  const range = isHead ? undefined : parseRange(request.headers.range, size);
  if (range === "outside") {
    reply.header("content-range", `bytes */${size}`);
    sendProblem(reply, new SkeinError("bad_request", `The payload has ${size} bytes.`), 416);
    return answered;
  }
  const { start, end } = range ?? { start: 0, end: size };
  const headers = {
    "content-length": end - start,
    "accept-ranges": "bytes",
    // A hash's bytes never change. They are untrusted, so a browser must not render them.
    "cache-control": immutable,
    "content-disposition": "attachment",
    etag: tag,
    ...(range && { "content-range": `bytes ${start}-${end - 1}/${size}` }),
  };
  const type = "application/octet-stream";
  if (isHead) {
    reply.hijack();
    reply.raw
      .writeHead(200, { "content-type": type, ...context.reads.headers(), ...headers })
      .end();
    return answered;
  }
  const read = await source.read(hash, { start, end });
  if (!read) throw missing(master, `Payload ${hash} is not stored any more.`);
  const options = { reply, type, status: range ? 206 : 200, headers };
  return streamResponse(context, options, async (body) => {
    body.onStop(() => read.stream.destroy());
    // A stream without an encoding yields buffers.
    for await (const piece of read.stream) await body.write(piece as Buffer);
  });
}

/** A standby may lack a payload, so it redirects to the leader, which has every payload in use. */
function missing(master: Master, message: string): SkeinError {
  return master.loop.leads ? new SkeinError("not_found", message) : notLeading(master);
}

interface Range {
  readonly start: number;
  /** Exclusive. */
  readonly end: number;
}

/** Parses a single byte range. Anything else is ignored, as RFC 9110 specifies. */
export function parseRange(
  header: string | undefined,
  size: number,
): Range | "outside" | undefined {
  const match = /^bytes=(\d{0,15})-(\d{0,15})$/.exec(header ?? "");
  if (!match || (match[1] === "" && match[2] === "")) return undefined;
  if (match[1] === "") {
    const last = Number(match[2]);
    return last === 0 || size === 0 ? "outside" : { start: Math.max(0, size - last), end: size };
  }
  const start = Number(match[1]);
  const last = match[2] === "" ? size - 1 : Number(match[2]);
  if (last < start && match[2] !== "") return undefined;
  return start >= size ? "outside" : { start, end: Math.min(last + 1, size) };
}
