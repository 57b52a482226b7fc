// Batches small items into shared requests. One request is in flight at a time, and the items that arrive meanwhile
// form the next request.
//
// This is only an optimization. After a failure, each caller sends its item alone, with the usual retries and errors.
// That fallback also handles a server that lacks the batch route.

import { setImmediate as nextTurn } from "node:timers/promises";

/** After a failure, no request is shared for this long. */
const restMs = 60_000;
/** A request takes no further item at this size, so that it suits a slow link and a proxy's usual limit of 1 MiB. */
const bytesMax = 512 * 1_024;

interface Waiting<Item, Response> {
  readonly item: Item;
  readonly bytes: number;
  readonly done: (response: Response | undefined) => void;
}

/** Lets the first item wait for others, if they arrive too slowly to meet during a request. */
export interface Gathering {
  readonly areMoreExpected: () => boolean;
  readonly ms: number;
  /** This many items end the wait early. */
  readonly count: number;
}

export class SharedRequests<Item, Response> {
  readonly #countMax: number;
  readonly #send: (items: readonly Item[]) => Promise<Response | undefined>;
  readonly #gathering: Gathering | undefined;
  readonly #waiting: Waiting<Item, Response>[] = [];
  #onGathered: (() => void) | undefined;
  #isSending = false;
  #failedAt = -Infinity;

  /** `send` fails by rejecting, or by resolving with undefined. */
  constructor(
    countMax: number,
    send: (items: readonly Item[]) => Promise<Response | undefined>,
    gathering?: Gathering,
  ) {
    this.#gathering = gathering;
    this.#countMax = countMax;
    this.#send = send;
  }

  /** Resolves with the response to the item's request, or with undefined if it must go alone. Never rejects. */
  add(item: Item, bytes: number): Promise<Response | undefined> {
    return new Promise((done) => {
      this.#waiting.push({ item, bytes, done });
      if (!this.#isSending) void this.#sendAll();
      else if (!this.#wantsMore()) this.#onGathered?.();
    });
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    if (this.#wantsMore()) await this.#gather();
    await nextTurn();
    while (this.#waiting.length > 0) {
      const group = this.#take();
      const isResting = performance.now() - this.#failedAt < restMs;
      const items = group.map(({ item }) => item);
      const response = isResting ? undefined : await this.#send(items).catch(() => undefined);
      if (!isResting && response === undefined) this.#failedAt = performance.now();
      for (const { done } of group) done(response);
    }
    this.#isSending = false;
  }

  #wantsMore(): boolean {
    const gathering = this.#gathering;
    return !!gathering && this.#waiting.length < gathering.count && gathering.areMoreExpected();
  }

  async #gather(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      this.#onGathered = resolve;
      timer = setTimeout(resolve, this.#gathering?.ms);
    });
    clearTimeout(timer);
  }

  #take(): Waiting<Item, Response>[] {
    let total = 0;
    const last = this.#waiting.findIndex(
      ({ bytes }, i) => (total += bytes) >= bytesMax || i + 1 === this.#countMax,
    );
    return this.#waiting.splice(0, last < 0 ? Infinity : last + 1);
  }
}
