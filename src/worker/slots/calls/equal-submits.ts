// Sends an attempt's equal submits one at a time, in the order of their calls (F2).
//
// The leader gives each of them the oldest equal child that the attempt has not claimed yet. Concurrent requests can
// overtake each other, so without this order two calls could swap their children in the next attempt.

export interface SubmitTurn {
  /** Resolves when the leader has responded to the earlier equal submits. Undefined if it already has. */
  readonly earlier: Promise<unknown> | undefined;
  /** Call this when the submit has a response, or will not be sent. It may be called repeatedly. */
  readonly end: () => void;
}

export class EqualSubmits {
  /** For each identity, a promise that resolves when all of its turns so far have ended. */
  readonly #tails = new Map<string, Promise<void>>();

  next(identity: string): SubmitTurn {
    const earlier = this.#tails.get(identity);
    const own = Promise.withResolvers<void>();
    const tail: Promise<void> = (earlier?.then(() => own.promise) ?? own.promise).then(() => {
      if (this.#tails.get(identity) === tail) this.#tails.delete(identity);
    });
    this.#tails.set(identity, tail);
    return { earlier, end: own.resolve };
  }
}
