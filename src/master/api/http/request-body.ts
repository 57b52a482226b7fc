// Reads the body of an HTTP request into memory, within its route's limit and the memory that requests share.

import type { FastifyRequest } from "fastify";
import { SkeinError } from "../../../protocol/errors.ts";
import { bodyTooLarge } from "./problems.ts";
import { MemoryClaim, type RequestMemory } from "./request-memory.ts";

/** A client that has stopped sending must not keep its claim until the request's own timeout. */
const silenceMs = 60_000;

/** The claim ends with the body. The route's handler makes its own. */
export function readBody(
  memory: RequestMemory,
  { raw, headers, routeOptions: { bodyLimit, url } }: FastifyRequest,
  done: (error: Error | null, body?: Buffer) => void,
): void {
  if (Number(headers["content-length"]) > bodyLimit) return done(bodyTooLarge(bodyLimit, url));
  const claim = new MemoryClaim(memory);
  const chunks: Buffer[] = [];
  let bytes = 0;
  let silence: NodeJS.Timeout | undefined;
  const finish = (error?: Error) => {
    raw.off("data", onData).off("end", finish).off("error", finish);
    clearTimeout(silence);
    claim.release();
    if (error) done(error);
    else done(null, Buffer.concat(chunks.splice(0), bytes));
  };
  const onData = (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > bodyLimit) return finish(bodyTooLarge(bodyLimit, url));
    try {
      claim.holdBody(bytes);
    } catch (error) {
      return finish(error as Error); // it throws only SkeinErrors
    }
    if (chunks.push(chunk) > 1)
      silence = silence?.refresh() ?? setTimeout(() => finish(timedOut()), silenceMs).unref();
  };
  raw.on("data", onData).on("end", finish).on("error", finish).resume();
}

function timedOut(): SkeinError {
  const message = "The rest of the request's body did not arrive.";
  return new SkeinError("unreachable", message, { hint: "Retry the request." });
}
