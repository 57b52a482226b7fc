// The tables `jobs`, `tags` and `tagged`, in which 0.1.0 and 0.6.0 keep jobs. The JSON of their jobs stays here
// until it is pruned.
//
// While an upgrade is half done, a master can go back to the old version, and an old master can copy a new one's
// archive. So these tables are kept complete until every master is new. Then the archive takes the next layout
// number, which old versions refuse.

import type { JobRow } from "../archive.ts";
import { ownOfStored, ownTraits } from "../job-traits.ts";
import { single, type ArchiveConnection } from "./connection.ts";
import { storedStates, type Row } from "./job-row.ts";
import { narrowLayout } from "./layouts.ts";

export type OldRow = Omit<Row, "own"> &
  Readonly<Record<"queue" | "task" | "principal" | "json", string>>;

export class OldJobs {
  readonly #connection: ArchiveConnection;
  readonly #statements: ReturnType<typeof prepareAll>;
  /** Whether old versions can still use the archive. */
  isKept = true;
  /** No row here has a higher number. */
  highest = 0;

  constructor(connection: ArchiveConnection) {
    this.#connection = connection;
    this.#statements = prepareAll(connection);
  }

  /** Loads what is committed. */
  drop(): void {
    const { db } = this.#connection;
    this.isKept = Number(single(db, "PRAGMA user_version")) < narrowLayout;
    this.highest = Number(single(db, "SELECT max(number) FROM jobs") ?? 0);
  }

  giveUp(): void {
    if (!this.isKept) return;
    this.#connection.db.exec(
      `DELETE FROM tagged; DELETE FROM tags; PRAGMA user_version = ${narrowLayout}`,
    );
    this.isKept = false;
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

  /** Only call this while `isKept`. */
  write(job: JobRow, { state, retired, labels, bytes, failures }: Row): void {
    const before = this.get(job.number);
    const { number, id, queue, created, ended, endedIndex, json, task, by } = job;
    // oxfmt-ignore
    this.#statements.replace.run(
      number, id, queue, labels, state, retired, created, ended, endedIndex, bytes, json, failures, task, by,
    );
    this.highest = Math.max(this.highest, number);
    if (before?.state === state) return;
    this.#tag({ number, queue, labels, state, json }, 1);
    if (before) this.#tag(before, -1);
  }

  remove(number: number): void {
    if (number > this.highest) return;
    const row = this.isKept && this.get(number);
    if (row) this.#tag(row, -1);
    this.#statements.remove.run(number);
  }

  #tag(row: Tagged, change: 1 | -1): void {
    const { count, tag, untag, dropTag } = this.#statements;
    const changes = storedStates.map((_, state) => (state === row.state ? change : 0));
    for (const name of tagsOf(row)) {
      const { id } = count.get(name, ...changes) as { id: number };
      (change > 0 ? tag : untag).run(id, row.state, row.number);
      if (change < 0) dropTag.run(id);
    }
  }
}

type Tagged = Pick<OldRow, "number" | "queue" | "labels" | "state" | "json">;

/** Every combination of the queue and one label or trait. */
function tagsOf({ queue, labels, json }: Tagged): string[] {
  const texts = [
    ...Object.entries(JSON.parse(labels) as object).map((label) => label.join("=")),
    ...Object.entries(ownTraits(ownOfStored(json))).map((trait) => trait.join(" ")),
  ];
  return ["", `${queue}\n`, ...texts.flatMap((text) => [`\n${text}`, `${queue}\n${text}`])];
}

function prepareAll({ db }: ArchiveConnection) {
  const more = storedStates.map((_, state) => `n${state} = n${state} + excluded.n${state}`);
  return {
    byNumber: db.prepare("SELECT * FROM jobs WHERE number = ?"),
    from: db.prepare("SELECT * FROM jobs WHERE number >= ? ORDER BY number LIMIT ?"),
    byId: db.prepare("SELECT number FROM jobs WHERE id >= ? AND id < ? ORDER BY id LIMIT ?"),
    replace: db.prepare("REPLACE INTO jobs VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"),
    remove: db.prepare("DELETE FROM jobs WHERE number = ?"),
    count: db.prepare(
      `INSERT INTO tags VALUES (NULL, ?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET ${more.join()} RETURNING id`,
    ),
    tag: db.prepare("INSERT OR IGNORE INTO tagged VALUES (?, ?, ?)"),
    untag: db.prepare("DELETE FROM tagged WHERE tag = ? AND state = ? AND number = ?"),
    dropTag: db.prepare("DELETE FROM tags WHERE id = ? AND n0 + n1 + n2 + n3 = 0 AND name <> ''"),
  };
}
