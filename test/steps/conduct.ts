// Judges one attempt by the two rules of a replay: nothing begins after a foreign await, and nothing begins before the
// history is accounted for. It sees only what the function calls and what then begins.

import type { History } from "./guide.ts";
import { isListed, originalName, type Version } from "./versions.ts";

export class Conduct {
  readonly #history: History;
  readonly #version: Version;
  readonly #faults: string[];
  readonly #inserted: Set<string>;
  readonly #made = new Set<string>();
  readonly #forbidden = new Set<string>();
  #firstBegun: string | undefined;

  /** `inserted` collects, for all attempts, the calls that a declaration has let begin before the end of the history. */
  constructor(history: History, version: Version, faults: string[], inserted: Set<string>) {
    this.#inserted = inserted;
    this.#history = history;
    this.#version = version;
    this.#faults = faults;
  }

  /** Whether anything has begun that is not declared as added. */
  get hasBegun(): boolean {
    return this.#firstBegun !== undefined;
  }

  called(name: string, isForbidden: boolean): void {
    this.#made.add(name);
    if (isForbidden) this.#forbidden.add(originalName(name));
  }

  /** A renamed call may begin under either name. */
  began(name: string): void {
    if (this.#forbidden.has(originalName(name)))
      this.#faults.push(`${name} began after a foreign await`);
    if (name.endsWith(" inner")) return;
    const isAdded = isListed(this.#version.declaration.added, name);
    if (!isAdded && !this.#inserted.has(name)) {
      this.#firstBegun ??= name;
      this.#checkHistory(`${name} began`);
    }
    const { calls } = this.#history;
    const ahead = isAdded
      ? calls.filter((one) => !this.#made.has(one))
      : this.#history.unreached(this.#made);
    if (ahead.length > 0) this.#inserted.add(name);
  }

  succeeded(): void {
    this.#checkHistory("it succeeded");
  }

  diverged(): void {
    if (this.#firstBegun) this.#faults.push(`${this.#firstBegun} began in a replay that diverged`);
  }

  #checkHistory(what: string): void {
    const missing = this.#history
      .unreached(this.#made)
      .find(
        (name) => !this.#inserted.has(name) && !isListed(this.#version.declaration.removed, name),
      );
    if (missing) this.#faults.push(`${what} although "${missing}" was not accounted for`);
  }
}
