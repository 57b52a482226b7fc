// The communication between this member and one other rank, over one connection that may be opened later.
//
// - The connection is always read, so barrier and credit frames are not blocked by messages that the task has not
//   received.
// - Credit bounds the memory. A message may start while less than `gangUnreadBytesMax` is unread at the other
//   end. So one message of any size gets through, even if both ranks send before they receive.
// - A link ends with a frame in one direction and the close of both. A plain close could reset the connection,
//   and the kernel would then discard messages that are still on their way.

import type { Duplex } from "node:stream";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import { frameHead, type FrameKind, frameKind, GangFrameReader } from "./frames.ts";
import { GangError, mebibytes, type Message, messageCost } from "./gang.ts";
import { Fifo, Mailbox } from "./mailbox.ts";

interface Outgoing {
  readonly bytes: Uint8Array;
  resolve(): void;
  reject(error: Error): void;
}

/** Credit returns in steps, so that most messages cause no frame in the other direction. */
const creditStepBytes = 1_048_576;
/** The sender's view lags by up to one step, which must not count against it. */
const windowBytes = limits.gangUnreadBytesMax + creditStepBytes;

export class Link {
  readonly #rank: number;
  readonly #clock: Clock;
  readonly #messages = new Mailbox<Message>();
  readonly #barriers = new Mailbox<true>();
  readonly #queued = new Fifo<Outgoing>();
  /** The messages that the kernel has not taken yet. */
  readonly #writing = new Set<Outgoing>();
  #socket: Duplex | undefined;
  #barriersQueued = 0;
  /** The cost of the messages for which no credit has come back, in each direction. */
  #sentBytes = 0;
  #receivedBytes = 0;
  /** The part of `receivedBytes` that the task has taken. */
  #takenBytes = 0;
  #isStalled = false;
  #isOtherStalled = false;
  #isLeaving = false;
  #hasOtherEnded = false;
  #isClosed = false;
  #error: Error | undefined;
  #timer: CancelTimer | undefined;
  #onChange: (() => void) | undefined;

  constructor(rank: number, clock: Clock) {
    this.#rank = rank;
    this.#clock = clock;
  }

  /** Whether the link still needs its connection. */
  get isWaiting(): boolean {
    return !this.#socket && !this.#error;
  }

  attach(socket: Duplex): void {
    this.#socket = socket;
    const reader = new GangFrameReader({
      onHead: (kind, number) => this.#onHead(kind, number),
      onMessage: (bytes) => this.#onMessage(bytes),
    });
    let cause: unknown;
    socket.on("error", (error) => (cause = error));
    socket.on("end", () => socket.end());
    socket.on("close", () => this.#onClose(cause));
    socket.on("data", (chunk: Buffer) => {
      try {
        if (!socket.destroyed) reader.push(chunk);
      } catch (error) {
        cause = error;
        socket.destroy();
      }
    });
    for (; this.#barriersQueued > 0; this.#barriersQueued--) this.#sendControl(frameKind.barrier);
    this.#write();
  }

  /** Resolves when the kernel has the bytes, so that the caller may change them. */
  send(bytes: Uint8Array): Promise<void> {
    if (this.#error) return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.#queued.push({ bytes, resolve, reject });
      this.#write();
    });
  }

  async receive(): Promise<Message> {
    const message = await this.#messages.take();
    this.#taken(messageCost(message.length));
    return message;
  }

  sendBarrier(): void {
    if (this.#socket) this.#sendControl(frameKind.barrier);
    else this.#barriersQueued++;
  }

  async receiveBarrier(): Promise<void> {
    await this.#barriers.take();
  }

  /** Waits until the kernel has everything that was sent. From now on, incoming messages are discarded. */
  async flush(): Promise<void> {
    this.#isLeaving = true;
    this.#messages.clear();
    this.#barriers.clear();
    this.#taken(this.#receivedBytes - this.#takenBytes);
    if (this.#error) return;
    await this.#until(() => this.#queued.size + this.#writing.size + this.#barriersQueued === 0);
  }

  /** Tells the other rank that this one has returned, and waits until it has read everything. */
  async end(): Promise<void> {
    if (!this.#socket || this.#error || this.#isClosed) return;
    this.#socket.end(frameHead(frameKind.end));
    await this.#until(() => this.#isClosed);
  }

  /** Rejects all waits. Messages that have arrived can still be received. */
  fail(error: Error): void {
    if (this.#error) return;
    this.#error = error;
    this.#timer?.();
    this.#socket?.destroy();
    this.#messages.fail(error);
    this.#barriers.fail(error);
    if (!this.#isLeaving) {
      for (const one of this.#writing) one.reject(error);
      for (let one = this.#queued.shift(); one; one = this.#queued.shift()) one.reject(error);
    }
    this.#onChange?.();
  }

  /** Closes the connection, and leaves all waits unsettled. */
  close(): void {
    this.#isLeaving = true;
    this.#messages.clear();
    this.#barriers.clear();
    this.fail(new GangError("The attempt has ended."));
  }

  /** A rank that has returned wants no more messages, so its end is no failure here. */
  async #until(isDone: () => boolean): Promise<void> {
    while (!this.#hasOtherEnded) {
      if (this.#error) throw this.#error;
      if (isDone()) return;
      await new Promise<void>((resolve) => (this.#onChange = resolve));
    }
  }

  // ── writing ────────────────────────────────────────────────────────────────────────────

  #write(): void {
    const socket = this.#socket;
    if (!socket?.writable) return;
    socket.cork();
    while (this.#sentBytes < windowBytes) {
      const one = this.#queued.shift();
      if (!one) break;
      this.#sentBytes += messageCost(one.bytes.length);
      this.#writing.add(one);
      socket.write(frameHead(frameKind.message, one.bytes.length));
      socket.write(one.bytes, (error) => {
        // After an error, the close of the socket says what has happened.
        if (error || socket.destroyed) return;
        this.#writing.delete(one);
        one.resolve();
        this.#onChange?.();
      });
    }
    socket.uncork();
    this.#onChange?.();
    if (this.#queued.size === 0 || this.#isStalled) return;
    this.#isStalled = true;
    this.#sendControl(frameKind.stalled);
    this.#watchStall();
  }

  #sendControl(kind: FrameKind, number?: number): void {
    if (this.#socket?.writable) this.#socket.write(frameHead(kind, number));
  }

  #taken(cost: number): void {
    this.#takenBytes += cost;
    if (this.#takenBytes < creditStepBytes) return;
    this.#sendControl(frameKind.credit, this.#takenBytes);
    this.#receivedBytes -= this.#takenBytes;
    this.#takenBytes = 0;
    this.#isOtherStalled = false;
    this.#watchStall();
  }

  /** Two ranks that wait for each other's credit would hang, unless one of them is about to receive. */
  #watchStall(): void {
    if (this.#isClosed || this.#error) return;
    this.#timer?.();
    if (!this.#isStalled || !this.#isOtherStalled) return;
    const text =
      `This rank and rank ${this.#rank} have each sent more than ${mebibytes(limits.gangUnreadBytesMax)} ` +
      "that the other has not received, and both are blocked. Call receive between sends.";
    this.#timer = this.#clock.after(limits.gangContactMs, () => this.fail(new GangError(text)));
  }

  // ── reading ────────────────────────────────────────────────────────────────────────────

  #onHead(kind: FrameKind, number: number): void {
    switch (kind) {
      case frameKind.message:
        if (this.#receivedBytes >= windowBytes)
          throw new RangeError("received a message without flow-control credit");
        return;
      case frameKind.credit:
        if (number > this.#sentBytes) throw new RangeError("received credit for unsent bytes");
        this.#sentBytes -= number;
        this.#isStalled = false;
        this.#watchStall();
        return this.#write();
      case frameKind.barrier:
        return this.#barriers.put(true);
      case frameKind.stalled:
        // Credit may have been in flight when the other rank sent this frame.
        this.#isOtherStalled = this.#receivedBytes >= windowBytes;
        return this.#watchStall();
      case frameKind.end:
        this.#hasOtherEnded = true;
        // The other rank may have read a message whose write has not called back yet.
        for (const one of this.#writing) one.resolve();
        return this.fail(returnedError(this.#rank));
      default:
        kind satisfies never;
    }
  }

  #onMessage(bytes: Message): void {
    this.#receivedBytes += messageCost(bytes.length);
    if (this.#isLeaving) this.#taken(messageCost(bytes.length));
    else this.#messages.put(bytes);
  }

  /**
   * The error is delayed on purpose. If the other rank has failed, the leader cancels this one meanwhile, and users see
   * only the original failure.
   */
  #onClose(cause: unknown): void {
    this.#isClosed = true;
    this.#onChange?.();
    if (this.#error) return;
    const text = `The connection to rank ${this.#rank} was lost. Either that rank or the network has failed.`;
    const error = new GangError(text, { cause });
    this.#timer?.();
    this.#timer = this.#clock.after(limits.gangBrokenMs, () => this.fail(error));
  }
}

function returnedError(rank: number): GangError {
  return new GangError(`Rank ${rank} has returned, so it can no longer send or receive.`);
}
