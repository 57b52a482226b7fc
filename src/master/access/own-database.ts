// Distinguishes this master's database from its copies, which have the same journal id, secrets and addresses (M12).
//
// A database's id changes with a restart or a failover. Every id that this master has read stays valid, so those
// events disconnect nobody. An unknown id is refused only after another read.

import { databaseHeader } from "../../lib/http/request.ts";
import type { DatabaseBinding } from "../../lib/tls/dialer.ts";
import { SkeinError, toProblem, type Problem } from "../../protocol/errors.ts";

export const otherDatabase: Problem = toProblem(
  new SkeinError("wrong_host", "This master uses another database.", {
    hint: "Look up the masters in the database again.",
  }),
);
/** These headers accompany the `otherDatabase` error, and distinguish it from a refusal of the Host header. */
export const otherDatabaseHeaders = new Map([[databaseHeader, "other"]]);

export class OwnDatabase implements DatabaseBinding {
  id: string | undefined;
  readonly #select: () => Promise<string>;
  readonly #ids = new Set<string>();
  #reading: Promise<string> | undefined;

  constructor(select: () => Promise<string>) {
    this.#select = select;
  }

  async read(): Promise<void> {
    // Elections use the same connection, so only one such read runs at a time.
    this.#reading ??= this.#select().finally(() => (this.#reading = undefined));
    this.id = await this.#reading;
    this.#ids.add(this.id);
  }

  /** True if the id is known to be this database's. Otherwise call `has`. */
  knows(id: string): boolean {
    return this.#ids.has(id);
  }

  /** @throws SkeinError `stalled` */
  async has(id: string): Promise<boolean> {
    if (this.knows(id)) return true;
    await this.read().catch((cause: unknown) => {
      throw new SkeinError("stalled", "This master cannot read its database.", { cause });
    });
    return this.knows(id);
  }

  onMismatch(): void {
    // After a failure, the next refusal causes another read.
    this.read().catch(() => {});
  }
}
