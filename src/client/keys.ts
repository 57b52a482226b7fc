// Generates a client's idempotency keys: "skein:<client id>:<n>" (K8). A master remembers the last 1,024
// numbers of each client id, so a request can be retried only while its number is in that window.
//
// - No number is issued that is 1,024 or more above the oldest one in flight for the same id.
// - A slow request, such as a submit that waits for its result, must not block the others. They continue
//   under "<client id>.1", ".2", and so on, until the first id has room again.

import { SkeinError } from "../protocol/errors.ts";
import { clientLimits } from "../protocol/limits/clients.ts";
import { clientIdPattern, clientKeyText } from "../protocol/headers/own-headers.ts";
import { onAbort, abortReason } from "./wait.ts";

const lanesMax = 64;

interface Lane {
  readonly id: string;
  next: number;
  /** The numbers in flight. */
  readonly pending: Set<number>;
  /** The lowest of them, or `next` if there is none. */
  lowest: number;
}

export class IdempotencyKeys {
  readonly #clientId: string;
  readonly #lanes: Lane[] = [];
  readonly #waiting = new Set<() => void>();
  #inFlight = 0;

  constructor(clientId: string) {
    if (!clientIdPattern.test(clientId)) {
      const fits = "up to 64 letters, digits, _ and -";
      throw new SkeinError("usage", `"${clientId}" is not a valid client id: use ${fits}.`);
    }
    this.#clientId = clientId;
  }

  /** Whether `use` would not have to wait. */
  get hasRoom(): boolean {
    return this.#room() !== undefined;
  }

  /** Runs `send` with a new key. Waits first if too many requests are in flight. */
  async use<T>(signal: AbortSignal | undefined, send: (key: string) => Promise<T>): Promise<T> {
    let lane = this.#room();
    while (!lane) {
      await this.#left(signal);
      lane = this.#room();
    }
    const n = lane.next++;
    lane.pending.add(n);
    this.#inFlight++;
    if (this.#waiting.size > 0 && this.#room()) this.#wakeNext();
    try {
      return await send(clientKeyText({ client: lane.id, n }));
    } finally {
      lane.pending.delete(n);
      while (lane.lowest < lane.next && !lane.pending.has(lane.lowest)) lane.lowest++;
      this.#inFlight--;
      if (this.#waiting.size > 0) this.#wakeNext();
    }
  }

  /** Wakes one waiter, which wakes the next if it finds room. Waking all would be quadratic in the number of requests. */
  #wakeNext(): void {
    const [wake] = this.#waiting;
    wake?.();
  }

  #room(): Lane | undefined {
    if (this.#inFlight >= clientLimits.clientWindow) return undefined;
    const open = this.#lanes.find(({ next, lowest }) => next - lowest < clientLimits.clientWindow);
    if (open || this.#lanes.length >= lanesMax) return open;
    const count = this.#lanes.length;
    const id = count === 0 ? this.#clientId : `${this.#clientId}.${count}`;
    const lane = { id, next: 1, lowest: 1, pending: new Set<number>() };
    this.#lanes.push(lane);
    return lane;
  }

  /** Resolves when any request finishes. */
  #left(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(abortReason(signal));
      const wake = () => {
        this.#waiting.delete(wake);
        forget?.();
        resolve();
      };
      this.#waiting.add(wake);
      const forget =
        signal &&
        onAbort(signal, () => {
          this.#waiting.delete(wake);
          reject(abortReason(signal));
        });
    });
  }
}

/** A fresh client id: 16 hex digits. */
export function newClientId(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(8));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
