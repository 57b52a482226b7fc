// Bounds the memory of the WebSocket messages that have begun to arrive, on all of a master's sockets together (P7).
//
// A socket's own limit does not suffice, because a master accepts thousands of sockets. When the budget is exceeded, the
// socket that has received nothing for the longest is closed, so a stalled sender cannot keep the others out. Its client
// reconnects and resends, as after any lost connection. The budget is separate from that of HTTP bodies, which could
// otherwise end the sessions of workers.

import type { Readable } from "node:stream";
import type { WebSocket } from "ws";
import { closeCodes } from "../../../lib/http/close-codes.ts";
import type { Log } from "../../../lib/log.ts";

/** The largest read from a socket. The read that completes a message counts toward the next one. */
const uncountedBytesMax = 64 * 1024;
const reason = "too many large messages are arriving at once";

interface Budget {
  readonly bodyBytesMax: number;
}

export class IncompleteMessages {
  readonly #budget: Budget;
  readonly #log: Log;
  /** In the order of their latest reads. */
  readonly #bytesOf = new Map<WebSocket, number>();
  #bytes = 0;

  constructor(budget: Budget, log: Log) {
    this.#budget = budget;
    this.#log = log;
  }

  watch(socket: WebSocket, tcp: Readable): void {
    let bytes = 0;
    const release = () => {
      if (bytes > uncountedBytesMax) this.#release(socket);
      bytes = 0;
    };
    socket.on("message", release).on("close", release);
    tcp.on("data", ({ length }: Buffer) => {
      bytes += length;
      if (bytes > uncountedBytesMax) this.#hold(socket, bytes);
    });
  }

  #hold(socket: WebSocket, bytes: number): void {
    this.#release(socket);
    this.#bytesOf.set(socket, bytes);
    this.#bytes += bytes;
    for (const stalest of this.#bytesOf.keys()) {
      if (this.#bytes <= this.#budget.bodyBytesMax) return;
      this.#release(stalest);
      this.#log.warn("closed a connection", { reason, hint: "Give the master more memory." });
      stalest.close(closeCodes.tryAgainLater, reason);
      stalest.terminate();
    }
  }

  #release(socket: WebSocket): void {
    this.#bytes -= this.#bytesOf.get(socket) ?? 0;
    this.#bytesOf.delete(socket);
  }
}
