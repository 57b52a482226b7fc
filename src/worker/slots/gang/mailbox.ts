// Matches arriving items with the calls that wait for them, both in FIFO order.

export class Mailbox<Item> {
  readonly #items = new Fifo<Item>();
  readonly #waiters = new Fifo<{ resolve(item: Item): void; reject(error: Error): void }>();
  #error: Error | undefined;

  put(item: Item): void {
    const waiter = this.#waiters.shift();
    if (waiter) waiter.resolve(item);
    else this.#items.push(item);
  }

  take(): Promise<Item> {
    const item = this.#items.shift();
    if (item !== undefined) return Promise.resolve(item);
    if (this.#error) return Promise.reject(this.#error);
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** Nothing more will arrive. What has arrived can still be taken. */
  fail(error: Error): void {
    this.#error ??= error;
    for (let one = this.#waiters.shift(); one; one = this.#waiters.shift()) one.reject(error);
  }

  /** Forgets the items, and the waiters, whose promises then never settle. */
  clear(): void {
    this.#items.clear();
    this.#waiters.clear();
  }
}

/** `Array.shift` takes linear time on a long array. */
export class Fifo<Item> {
  #in: Item[] = [];
  /** The oldest item is the last one. */
  #out: Item[] = [];

  get size(): number {
    return this.#in.length + this.#out.length;
  }

  push(item: Item): void {
    this.#in.push(item);
  }

  shift(): Item | undefined {
    if (this.#out.length === 0 && this.#in.length > 0) {
      this.#out = this.#in.toReversed();
      this.#in = [];
    }
    return this.#out.pop();
  }

  clear(): void {
    this.#in = [];
    this.#out = [];
  }
}
