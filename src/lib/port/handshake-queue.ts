// Keeps TLS handshakes from starving a port's open connections (I15).
//
// A client that gets no response reconnects. If a slow server began all those handshakes at the same time, its open
// connections would stall for even longer, and the clients would give up before any handshake had finished. So
// handshakes get only a share of each iteration of the event loop. A queued handshake is skipped if its client has
// disconnected.

import type { Socket } from "node:net";
import { nextTick } from "node:process";
import { setImmediate as nextIteration } from "node:timers/promises";
import type { Clock } from "../clock.ts";

/** The time for handshakes, relative to that of the rest of the iteration. */
const share = 0.25;
/** A healthy server begins several handshakes in this time, so a burst after a failover is not spread out. */
const sliceMsMin = 10;

export class HandshakeQueue {
  readonly #clock: Pick<Clock, "now">;
  readonly #begin: (socket: Socket) => void;
  /** The oldest comes first. */
  readonly #waiting = new Set<Socket>();
  #isRunning = false;

  constructor(clock: Pick<Clock, "now">, begin: (socket: Socket) => void) {
    this.#clock = clock;
    this.#begin = begin;
  }

  /** The socket must be paused, with the bytes that were read from it put back. */
  add(socket: Socket): void {
    this.#waiting.add(socket);
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.size > 0) {
      const yieldedAt = this.#clock.now();
      await nextIteration();
      const began = this.#clock.now();
      const until = began + Math.max(sliceMsMin, share * (began - yieldedAt));
      for (const socket of this.#waiting) {
        this.#waiting.delete(socket);
        if (hasLeft(socket)) socket.destroy();
        else this.#begin(socket);
        // Node processes the ClientHello on the next tick, and that is the costly part.
        await new Promise((resolve) => nextTick(resolve));
        if (this.#clock.now() >= until) break;
      }
    }
    this.#isRunning = false;
  }
}

/** A paused socket keeps reading, but no public field shows its end before the buffered bytes are consumed. */
function hasLeft(socket: Socket): boolean {
  return socket.destroyed || Object(Reflect.get(socket, "_readableState")).ended === true;
}
