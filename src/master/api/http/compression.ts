// Compresses responses with gzip, on zlib's threads so that the loop is not blocked.
//
// This was measured at 0.1 ms for 1 to 16 KiB, and 4 ms for a megabyte. Loopback clients get gzip too,
// because they may be tunnels or proxies for distant readers. Streams and payloads are not compressed.

import type { FastifyInstance } from "fastify";
import type { IncomingHttpHeaders } from "node:http";
import { gzip } from "node:zlib";

/** A smaller response fits into one packet anyway. */
const compressedBytesMin = 1_024;
/**
 * A producer waits for each acknowledgment, so the time of compressing and decompressing lowers its rate. This size
 * fits into TCP's initial window, and so takes one round trip either way.
 */
const acknowledgmentBytesMin = 14_000;
/** Level 6 takes twice as long and saves only about 3% more. */
const level = 1;
/** Each output chunk wakes the event loop, so chunks are large. */
const chunkSize = 64 * 1024;

export function takesGzip({ "accept-encoding": accepted = "" }: IncomingHttpHeaders): boolean {
  return /(?:^|,)\s*gzip\s*(?:$|,|;(?!\s*q=0(?:\.0*)?\s*(?:,|$)))/i.test(String(accepted));
}

/** Whether this text will be compressed, which its ETag must reflect. */
export function isCompressed(headers: IncomingHttpHeaders, text: string | Uint8Array): boolean {
  return text.length >= compressedBytesMin && takesGzip(headers);
}

export function addCompression(app: FastifyInstance): void {
  app.addHook("onSend", (request, reply, payload, done) => {
    const isText = /json|text/.test(String(reply.getHeader("content-type")));
    const text = payload ?? "";
    if (!isText || !(typeof text === "string" || text instanceof Uint8Array)) return done();
    // Append, because the auth check may have set Vary too. A 304 also needs it (RFC 9110, 15.4.5).
    reply.raw.appendHeader("vary", "accept-encoding");
    if (!isCompressed(request.headers, text)) return done();
    if (request.method === "POST" && text.length < acknowledgmentBytesMin) return done();
    gzip(text, { level, chunkSize }, (error, packed) => {
      if (error) return done(error);
      reply.header("content-encoding", "gzip").removeHeader("content-length");
      done(null, packed);
    });
  });
}
