// `ctx.gang` as a task sees it. It checks the arguments, keeps the messages that a rank sends to itself, and
// leaves the rest to the network (mesh.ts). A task outside a gang gets a gang of one, which has no network.

import type { Track } from "../../steps/bursts.ts";
import { checkMethods } from "../../../options/checker/check-call.ts";
import { gangSignatures } from "../../../options/context-signatures.ts";
import type { Signatures } from "../../../options/checker/signature.ts";
import { limits } from "../../../protocol/limits.ts";
import { Mailbox } from "./mailbox.ts";

export type Message = Uint8Array<ArrayBuffer>;

/** The way to the other ranks. */
export interface GangNetwork {
  send(rank: number, bytes: Uint8Array): Promise<void>;
  receive(rank: number): Promise<Message>;
  barrier(): Promise<void>;
}

export class GangError extends Error {
  override readonly name = "GangError";
}

export const loopback = "127.0.0.1";

/** What a message counts against `gangUnreadBytesMax`. Empty messages take memory too. */
export function messageCost(length: number): number {
  return length + 256;
}

export class SlotGang {
  readonly rank: number;
  readonly size: number;
  readonly hosts: readonly string[];
  readonly #network: GangNetwork | undefined;
  readonly #own = new Mailbox<Message>();
  #ownBytes = 0;
  #over: Error | undefined;
  #track: Track | undefined;

  constructor(rank = 0, hosts: readonly string[] = [loopback], network?: GangNetwork) {
    this.rank = rank;
    this.size = hosts.length;
    this.hosts = Object.freeze([...hosts]);
    this.#network = network;
    checkMethods(this, gangSignatures satisfies Signatures<GangNetwork>, "ctx.gang.");
  }

  // These are fields, so that a task can take them out: `const { send, receive } = ctx.gang`.
  readonly send = (rank: number, data: ArrayBufferView): Promise<void> =>
    this.#call(`send ${String(rank)}`, () => {
      const network = this.#networkTo(rank);
      const bytes = checkedBytes(data);
      return network ? network.send(rank, bytes) : this.#sendOwn(bytes);
    });

  readonly receive = (rank: number): Promise<Message> =>
    this.#call(
      `receive ${String(rank)}`,
      () => this.#networkTo(rank)?.receive(rank) ?? this.#receiveOwn(),
    );

  readonly barrier = (): Promise<void> =>
    this.#call("barrier", () => this.#network?.barrier() ?? Promise.resolve());

  /** Lets a workflow await these calls between its steps. It is static, so that it is no member of `ctx.gang`. */
  static tracked(gang: SlotGang, track: Track): SlotGang {
    gang.#track = track;
    return gang;
  }

  /** Rejects all later calls, and the waits for messages of this rank itself. */
  abort(reason: Error): void {
    this.#over ??= reason;
    this.#own.fail(reason);
  }

  /** Rejects all later calls. Earlier ones never settle, because the slot's next attempt would get the blame. */
  close(): void {
    this.#over ??= new GangError("The attempt has ended, so ctx.gang is no longer usable.");
    this.#own.clear();
  }

  #call<T>(name: string, call: () => Promise<T>): Promise<T> {
    let result: Promise<T>;
    try {
      if (this.#over) throw this.#over;
      result = this.#track ? this.#track(call, name) : call();
    } catch (error) {
      // Everything above throws an Error.
      return Promise.reject(error as Error);
    }
    // A task may start a receive early and await it later. A rejection in between must not end the process.
    result.catch(() => {});
    return result;
  }

  #networkTo(rank: number): GangNetwork | undefined {
    if (Number.isInteger(rank) && rank >= 0 && rank < this.size) {
      return rank === this.rank ? undefined : this.#network;
    }
    const why = this.#network
      ? `This gang has ranks 0 to ${this.size - 1}.`
      : "This task runs alone as rank 0. Submit its job with `gang: true`.";
    throw new GangError(`There is no rank ${String(rank)}. ${why}`);
  }

  #sendOwn(bytes: Uint8Array): Promise<void> {
    if (this.#ownBytes >= limits.gangUnreadBytesMax) {
      throw new GangError(
        `Rank ${this.rank} has sent itself ${mebibytes(limits.gangUnreadBytesMax)}. Receive those messages before sending more.`,
      );
    }
    this.#ownBytes += messageCost(bytes.length);
    this.#own.put(new Uint8Array(bytes));
    return Promise.resolve();
  }

  async #receiveOwn(): Promise<Message> {
    const message = await this.#own.take();
    this.#ownBytes -= messageCost(message.length);
    return message;
  }
}

function checkedBytes(data: unknown): Uint8Array {
  if (!ArrayBuffer.isView(data)) {
    throw new GangError(
      "A message must be a Buffer or a typed array. For a string, use Buffer.from.",
    );
  }
  if (data.byteLength > limits.gangMessageBytesMax) {
    throw new GangError(
      `The message is ${data.byteLength} bytes, more than the ${mebibytes(limits.gangMessageBytesMax)} allowed. Send it in parts.`,
    );
  }
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

export function mebibytes(bytes: number): string {
  return `${bytes / 1_048_576} MiB`;
}
