// The table `jobs`, in which 0.1.0 and 0.6.0 kept jobs. Their JSON stays here until it is pruned.

import { single, type ArchiveConnection } from "./connection.ts";
import type { Row } from "./job-row.ts";

export type OldRow = Omit<Row, "own"> &
  Readonly<Record<"queue" | "task" | "principal" | "json", string>>;

export class OldJobs {
  readonly #connection: ArchiveConnection;
  readonly #statements: ReturnType<typeof prepareAll>;
  /** No row here has a higher number. */
  highest = 0;

  constructor(connection: ArchiveConnection) {
    this.#connection = connection;
    this.#statements = prepareAll(connection);
  }

  /** Loads what is committed. */
  drop(): void {
    const { db } = this.#connection;
    this.highest = Number(single(db, "SELECT max(number) FROM jobs") ?? 0);
  }

  get(number: number): OldRow | undefined {
    if (number > this.highest) return undefined;
    return this.#statements.byNumber.get(number) as OldRow | undefined;
  }

  /** A negative `count` means all. */
  from(number: number, count: number): OldRow[] {
    return this.#statements.from.all(number, count) as OldRow[];
  }

  numbersBetween(firstId: string, endId: string, count: number): number[] {
    const rows = this.#statements.byId.all(firstId, endId, count) as OldRow[];
    return rows.map(({ number }) => number);
  }

  remove(number: number): void {
    if (number <= this.highest) this.#statements.remove.run(number);
  }
}

function prepareAll({ db }: ArchiveConnection) {
  return {
    byNumber: db.prepare("SELECT * FROM jobs WHERE number = ?"),
    from: db.prepare("SELECT * FROM jobs WHERE number >= ? ORDER BY number LIMIT ?"),
    byId: db.prepare("SELECT number FROM jobs WHERE id >= ? AND id < ? ORDER BY id LIMIT ?"),
    remove: db.prepare("DELETE FROM jobs WHERE number = ?"),
  };
}
