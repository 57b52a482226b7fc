// Tracks streams and long polls, so that they can be ended when the master stops.

export class OpenRequests {
  readonly #stops = new Set<() => void>();
  #closing = false;

  /** Calls `stop` once when the master stops. Returns a function that unregisters it. */
  add(stop: () => void): () => void {
    if (this.#closing) queueMicrotask(stop);
    else this.#stops.add(stop);
    return () => void this.#stops.delete(stop);
  }

  close(): void {
    this.#closing = true;
    for (const stop of this.#stops) stop();
    this.#stops.clear();
  }
}
