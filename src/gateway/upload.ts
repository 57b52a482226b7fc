// Passes the body of a request to a replica, as fast as the replica takes it. It keeps a small body, so that
// the call can go to another replica (G5).

import type { IncomingMessage } from "node:http";
import type { Clock } from "../lib/clock.ts";
import type { Connection } from "../lib/http/connection.ts";
import { limits } from "../protocol/limits.ts";

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"]) > 0;
}

/**
 * Reads and drops what is left of a body after the response. A close with unread bytes would reset the
 * connection, and the client might lose the response. An endless body is cut off.
 */
export function discardBody(request: IncomingMessage, clock: Clock): void {
  request.resume();
  if (request.complete) return;
  const { socket } = request;
  const cancel = clock.after(
    limits.discardBodyMs,
    () => void (request.complete || socket.destroy()),
  );
  request.once("close", cancel);
}

export class Upload {
  /** The body is known to be small enough to buffer for a resend. */
  readonly isSmall: boolean;
  readonly #request: IncomingMessage;
  /** It is undefined for a body in chunks. */
  readonly #length: number | undefined;
  /** Called whenever bytes have been transferred, with the side that has to act next. */
  readonly #waitFor: (side: "replica" | "client") => void;
  /** All that was read, or undefined once that is too much or no longer needed. */
  #kept: Buffer[] | undefined = [];
  #readBytes = 0;
  #to: Connection | undefined;
  #isReading = false;
  #hasEnded = false;

  constructor(request: IncomingMessage, waitFor: (side: "replica" | "client") => void) {
    this.#request = request;
    const length = request.headers["content-length"];
    this.#length = length === undefined ? undefined : Number(length);
    this.isSmall = (this.#length ?? Infinity) <= limits.resendBytesMax;
    this.#waitFor = waitFor;
  }

  get isKept(): boolean {
    return this.#kept !== undefined;
  }

  /** Whether the whole body was written to the connection. */
  get isSent(): boolean {
    return this.#hasEnded || this.#readBytes === this.#length;
  }

  /** Writes what an earlier replica got. `flow` continues from there. */
  replayTo(connection: Connection): void {
    this.#to = connection;
    for (const chunk of this.#kept ?? []) this.#write(connection, chunk);
    if (this.#hasEnded) this.#writeEnd(connection);
  }

  flow(): void {
    if (!this.#to) return;
    this.#waitFor(this.isSent ? "replica" : "client");
    if (!this.#isReading) this.#request.on("data", this.#read).on("end", this.#ended);
    this.#isReading = true;
    this.#request.resume();
  }

  /** The body stays unread until the next `replayTo`. */
  hold(): void {
    this.#to = undefined;
    this.#request.pause();
  }

  /** The response has begun, so the call will not be sent again. */
  forget(): void {
    this.#kept = undefined;
  }

  stop(): void {
    this.#to = this.#kept = undefined;
    this.#request.off("data", this.#read).off("end", this.#ended);
  }

  readonly #read = (chunk: Buffer): void => {
    this.#readBytes += chunk.length;
    if (this.#readBytes > limits.resendBytesMax) this.#kept = undefined;
    // Each buffer costs more than its bytes, so a body of many tiny chunks is joined.
    if (this.#kept && this.#kept.push(chunk) > 64) this.#kept = [Buffer.concat(this.#kept)];
    const to = this.#to;
    if (!to) return;
    this.#write(to, chunk);
    const isFull = to.socket.writableNeedDrain || !to.takesBytes;
    if (isFull) this.#request.pause();
    this.#waitFor(isFull || this.isSent ? "replica" : "client");
  };

  readonly #ended = (): void => {
    this.#hasEnded = true;
    if (!this.#to) return;
    this.#writeEnd(this.#to);
    this.#waitFor("replica");
  };

  #write({ socket }: Connection, chunk: Buffer): void {
    if (this.#length !== undefined) return void socket.write(chunk);
    socket.cork();
    socket.write(`${chunk.length.toString(16)}\r\n`, "latin1");
    socket.write(chunk);
    socket.write("\r\n", "latin1");
    socket.uncork();
  }

  #writeEnd({ socket }: Connection): void {
    if (this.#length === undefined) socket.write("0\r\n\r\n", "latin1");
  }
}
