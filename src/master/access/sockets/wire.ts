// Framing on a WebSocket, for worker sessions and between masters. A frame is the MessagePack array [n, ack,
// messages]. Incoming frames are validated, and outgoing messages are batched per turn of the event loop.

import { Encoder } from "@msgpack/msgpack";
import { WebSocket } from "ws";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { BoundedDecoder } from "../../../lib/msgpack.ts";
import { limits } from "../../../protocol/limits.ts";
import { MessageError } from "./check-message.ts";

export interface WireOptions<Sent, Received> {
  readonly remote: string;
  /** Validates incoming messages, and throws if one is malformed. */
  readonly check: (messages: readonly unknown[]) => readonly Received[];
  /** Estimates a message's size in bytes. Only large messages need a good estimate. */
  readonly weight?: (message: Sent) => number;
  readonly clock?: Clock;
  /** The heap that one incoming frame may take once it is decoded (P7). */
  readonly parsedBytesMax?: number | undefined;
}

/** With more than this unsent, the other side is not reading and is disconnected. */
const unsentBytesMax = 64 * 1024 * 1024;
const weightDefault = 256;
const encoder = new Encoder();

export class Wire<Sent, Received> {
  readonly remote: string;
  readonly #socket: WebSocket;
  readonly #options: WireOptions<Sent, Received>;
  readonly #clock: Clock;
  readonly #decoder: BoundedDecoder;
  #sent = 0;
  #received = 0;
  #pings = 0;
  #queue: Sent[] = [];
  #flushing = false;
  #waitTimer: NodeJS.Timeout | undefined;
  #waitsUntil = Infinity;
  closing = false;

  constructor(socket: WebSocket, options: WireOptions<Sent, Received>) {
    this.#socket = socket;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#decoder = new BoundedDecoder(options.parsedBytesMax ?? Infinity, refuseFrame);
    this.remote = options.remote;
  }

  /**
   * An empty list sends a ping, unless other messages are already queued. The messages may wait for `waitMs` to share
   * a frame with later ones, because a frame of their own costs a write and wakes the other side.
   */
  send(messages: readonly Sent[], waitMs = 0): void {
    if (messages.length === 0 && this.#queue.length === 0) return this.#write([]);
    for (const message of messages) this.#queue.push(message);
    if (this.#flushing) return;
    if (waitMs > 0) return this.#flushWithin(waitMs);
    this.#flushing = true;
    process.nextTick(() => this.flush());
  }

  #flushWithin(ms: number): void {
    const until = performance.now() + ms;
    if (until >= this.#waitsUntil) return;
    this.#waitsUntil = until;
    clearTimeout(this.#waitTimer);
    this.#waitTimer = setTimeout(() => this.flush(), ms).unref();
  }

  close(reason: string, code = 1000): void {
    if (this.closing) return;
    this.closing = true;
    this.flush();
    // A close frame holds 123 bytes.
    this.#socket.close(code, reason.replace(/[^\x20-\x7e]/g, "?").slice(0, 120));
    // A peer that does not answer the close is cut.
    this.#clock.after(1_000, () => this.#socket.terminate());
  }

  /**
   * Sends a WebSocket ping. Its pong proves that the peer is alive now, whereas any other frame may have been sent
   * earlier.
   */
  ping(withinMs: number, done: (answered: boolean) => void): void {
    const socket = this.#socket;
    if (socket.readyState !== WebSocket.OPEN) return done(false);
    const number = ++this.#pings;
    let finalCheck: NodeJS.Immediate | undefined;
    const end = (answered: boolean) => {
      cancel();
      clearImmediate(finalCheck);
      socket.off("pong", onPong).off("close", giveUp);
      done(answered);
    };
    const giveUp = () => end(false);
    const onPong = (data: Buffer) => {
      if (Number(data.toString()) >= number) end(true);
    };
    // If this process was stalled, the pong may already be in the socket's buffer. It is read before the immediate runs.
    const cancel = this.#clock.after(withinMs, () => (finalCheck = setImmediate(giveUp)));
    // Any number of clones may be waiting for this one answer.
    socket.setMaxListeners(0).on("pong", onPong).on("close", giveUp).ping(String(number));
  }

  read(data: Uint8Array): readonly Received[] {
    const frame = this.#decoder.decode(data);
    if (!Array.isArray(frame) || typeof frame[0] !== "number" || !Array.isArray(frame[2])) {
      throw new TypeError("a frame must be [n, ack, messages]");
    }
    if (frame[0] !== this.#received + 1)
      throw new RangeError(`frame ${frame[0]} after ${this.#received}`);
    this.#received = frame[0];
    return this.#options.check(frame[2]);
  }

  /** Writes the queued messages now, in frames well below the limit; one message is at most about 1 MiB. */
  flush(): void {
    this.#flushing = false;
    this.#waitsUntil = Infinity;
    clearTimeout(this.#waitTimer);
    const queue = this.#queue;
    if (queue.length === 0) return;
    this.#queue = [];
    let from = 0;
    let bytes = 0;
    // The last message ends a frame regardless of its size.
    for (const [i, message] of queue.slice(0, -1).entries()) {
      bytes += this.#options.weight?.(message) ?? weightDefault;
      if (bytes < limits.frameBytesMax / 4) continue;
      this.#write(queue.slice(from, i + 1));
      from = i + 1;
      bytes = 0;
    }
    this.#write(from === 0 ? queue : queue.slice(from));
  }

  #write(messages: readonly Sent[]): void {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    if (this.#socket.bufferedAmount > unsentBytesMax) {
      this.#socket.terminate();
      return;
    }
    this.#sent++;
    // The socket may keep the bytes, so it gets a copy.
    this.#socket.send(Buffer.from(encoder.encodeSharedRef([this.#sent, this.#received, messages])));
  }
}

function refuseFrame(): never {
  throw new MessageError("the frame has too many values for the master's memory");
}

export interface WireEvents<Received> {
  received(messages: readonly Received[]): void;
  /** A frame could not be handled. The caller must close the wire, which drops all later frames. */
  failed(error: unknown): void;
  closed(reason: string): void;
}

/** Delivers the socket's frames in order until one fails. */
export function listenTo<Sent, Received>(
  socket: WebSocket,
  wire: Wire<Sent, Received>,
  events: WireEvents<Received>,
): void {
  let reason = "the connection was lost";
  socket.on("message", (data: Buffer) => {
    // Drop the frames after a failed one. Accepting them would acknowledge the failed one too.
    if (wire.closing) return;
    try {
      events.received(wire.read(data));
    } catch (error) {
      events.failed(error);
    }
  });
  socket.on("error", (error) => {
    reason = error.message;
  });
  socket.on("close", () => events.closed(reason));
}
