// Closes resources in reverse order of opening. Each is closed exactly once, even if another one fails.

export class Closer implements AsyncDisposable {
  #steps: (() => unknown)[] = [];

  /** Registers a resource to close. */
  use<T extends AsyncDisposable>(resource: T): T {
    this.#steps.push(() => resource[Symbol.asyncDispose]());
    return resource;
  }

  defer(step: () => unknown): void {
    this.#steps.push(step);
  }

  /** Moves all resources to a new closer and leaves this one empty. */
  move(): Closer {
    const next = new Closer();
    next.#steps = this.#steps;
    this.#steps = [];
    return next;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const errors: unknown[] = [];
    for (const step of this.#steps.splice(0).toReversed()) {
      try {
        await step();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw new AggregateError(errors, "failed to close some resources");
  }
}
