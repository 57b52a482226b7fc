// Tracks a caller's messages until each has a response, and resends them in order after a reconnect or a failover (I13).
// This layer is above the choice of a master, so it works the same over links, HTTP and `fetch`, none of which retries.
//
// - A message is pipelined behind the previous one only if a link has numbered that one. The leader then rejects
//   it if it has rejected the earlier one. Over HTTP, one message is in flight at a time.
// - A failed message keeps its position. It is resent when all earlier ones have ended, and blocks new messages.

import type { RequestOrder } from "../transport.ts";
import { pause } from "../wait.ts";

export interface Message<Result> extends Pick<RequestOrder, "nextBody" | "onDuplicateFailed"> {
  /** It is aborted when nobody waits for the response. */
  readonly signal: AbortSignal;
  /** Makes one try. */
  send(order: RequestOrder): Promise<Result>;
  /**
   * Returns the pause before the next try, or throws to end the message. A try that `hasFollowed` another message may
   * have failed only because of that one.
   */
  pauseMsAfter(error: unknown, hasFollowed: boolean): number;
  /** Called after the pause. It may throw to end the message. */
  readonly beforeResend?: () => void;
}

interface Entry {
  readonly order: RequestOrder;
  /** The number of its first try on a link, until that fails. */
  id: number | undefined;
  /** Set while it waits to be resent. */
  onTurn: (() => void) | undefined;
}

/** While this many messages are in flight, the sender's next batch grows. */
const openMax = 4;

export class Channel {
  readonly #onRoom: (() => void) | undefined;
  readonly #open: Entry[] = [];

  /** `onRoom` is called whenever `hasRoom` may have become true. */
  constructor(onRoom?: () => void) {
    this.#onRoom = onRoom;
  }

  get hasRoom(): boolean {
    return this.#open.length < openMax && this.#open.every(({ id }) => id !== undefined);
  }

  /** Call this only if the channel has room. It rejects if the message gives up or is aborted. */
  async send<Result>(message: Message<Result>): Promise<Result> {
    const { signal, nextBody, onDuplicateFailed } = message;
    const after = this.#open.at(-1)?.id;
    let isFirstTry = true;
    const onSent = (id: number) => {
      if (!isFirstTry) return;
      entry.id = id;
      this.#onRoom?.();
    };
    const order = { after, onSent, nextBody, onDuplicateFailed };
    const entry: Entry = { order, id: undefined, onTurn: undefined };
    this.#open.push(entry);
    try {
      for (; ; isFirstTry = false) {
        try {
          return await message.send(order);
        } catch (error) {
          if (signal.aborted) throw error;
          entry.id = undefined;
          const ms = message.pauseMsAfter(error, isFirstTry && after !== undefined);
          if (entry !== this.#open[0]) await new Promise<void>((go) => (entry.onTurn = go));
          if (ms > 0) await pause(ms, signal);
          signal.throwIfAborted();
          message.beforeResend?.();
        }
      }
    } finally {
      this.#leave(entry);
    }
  }

  #leave(entry: Entry): void {
    this.#open.splice(this.#open.indexOf(entry), 1);
    const [oldest] = this.#open;
    if (oldest) {
      oldest.order.after = undefined;
      oldest.onTurn?.();
    }
    this.#onRoom?.();
  }
}
