// Lets only one request at a time create a job for a caller's id (I2). Otherwise one request's job could end and leave
// the state while a second request, which has found the id free, is still waiting for the archive or for the loop.

import type { CallerRef } from "../../../protocol/apps/caller-id.ts";

/** The requests that wait for one holder. */
type Waiters = (() => void)[];

export class IdLocks {
  readonly #held = new Map<string, Waiters>();

  /** No task's name has a space. */
  static nameOf({ task, id }: CallerRef): string {
    return `${task} ${id}`;
  }

  /** Takes all names at once, so that two requests never wait for each other. Holds them until `work` is over. */
  async holding<T>(names: readonly string[], work: (hasWaited: boolean) => Promise<T>): Promise<T> {
    let hasWaited = false;
    for (let other = this.#holder(names); other; other = this.#holder(names)) {
      await new Promise<void>((resolve) => other.push(resolve));
      hasWaited = true;
    }
    const waiters: Waiters = [];
    for (const name of names) this.#held.set(name, waiters);
    try {
      return await work(hasWaited);
    } finally {
      for (const name of names) this.#held.delete(name);
      for (const wake of waiters) wake();
    }
  }

  #holder(names: readonly string[]): Waiters | undefined {
    if (this.#held.size === 0) return undefined;
    const taken = names.find((name) => this.#held.has(name));
    return taken === undefined ? undefined : this.#held.get(taken);
  }
}
