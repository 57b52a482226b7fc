// Ends long-running requests: streams and long polls when the master stops, and queries whose client has disconnected.

import type { FastifyReply } from "fastify";
import { SkeinError } from "../../../protocol/errors.ts";

export class OpenRequests {
  readonly #stops = new Set<() => void>();
  #closing = false;

  /** Calls `stop` once when the master stops. Returns a function that unregisters it. */
  add(stop: () => void): () => void {
    if (this.#closing) queueMicrotask(stop);
    else this.#stops.add(stop);
    return () => void this.#stops.delete(stop);
  }

  close(): void {
    this.#closing = true;
    for (const stop of this.#stops) stop();
    this.#stops.clear();
  }
}

/** Aborts when the client has disconnected, so that its queued point-in-time query does not run. */
export function untilClosed(reply: FastifyReply): AbortSignal {
  const left = new AbortController();
  reply.raw.once("close", () =>
    left.abort(new SkeinError("bad_request", "The client has disconnected.")),
  );
  return left.signal;
}
