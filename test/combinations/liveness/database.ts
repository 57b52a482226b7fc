// The journal's server, which can fail, and on which standbys can announce themselves as they do on PostgreSQL.

import type { AppendResult, EncodedBatch, Journal } from "../../../src/journal/journal.ts";
import { MemoryJournal, MemoryStore } from "../../../src/journal/memory.ts";
import type { Sql } from "../../../src/journal/postgres/sql.ts";
import { EngineUnavailable } from "../../../src/journal/unavailable.ts";
import { pause } from "../virtual-time.ts";

/** The first two fail every call, and the others only appends. */
export const outages = ["down", "silent", "read-only", "loses commits"] as const;
export type Outage = (typeof outages)[number];

const timeoutMs = 5_000;

export class Database {
  outage: Outage | undefined;
  readonly #store = new MemoryStore();
  readonly #announcements = new Map<string, { text: string; at: number }>();

  /** Other engines give masters no way to find each other. */
  connect(isPostgres: boolean): Journal {
    const journal = new Connection(this, this.#store);
    const run = async (statement: Sql) => this.#run(statement);
    const database = { schema: { sql: "skein" }, read: run, write: run };
    return Object.assign(journal, isPostgres && { engine: "postgres", database });
  }

  /** Interprets the statements of src/journal/postgres/announcements.ts. */
  #run({ sql }: Sql): object[] {
    const rows = this.#announcements;
    const [name = "", text = ""] = [...sql.matchAll(/decode\('(.*?)'/g)].map(([, base64 = ""]) =>
      Buffer.from(base64, "base64").toString(),
    );
    if (sql.startsWith("select"))
      return [...rows.values()].map((row) => ({ text: row.text, ageMs: Date.now() - row.at }));
    const ageMsMax = Number(/> (\d+)$/.exec(sql)?.[1] ?? Infinity);
    for (const [key, { at }] of rows) if (Date.now() - at > ageMsMax) rows.delete(key);
    if (sql.startsWith("insert")) rows.set(name, { text, at: Date.now() });
    else rows.delete(name);
    return [];
  }
}

class Connection extends MemoryJournal {
  failure: Journal["failure"];
  readonly #database: Database;

  constructor(database: Database, store: MemoryStore) {
    super(store, {});
    this.#database = database;
  }

  override async append(expected: number, batch: EncodedBatch): Promise<AppendResult> {
    await pause(2);
    const { outage } = this.#database;
    if (!outage) return super.append(expected, batch);
    if (outage === "read-only") return { kind: "refused", code: "forbidden", why: outage };
    const cause = await this.#reach().then(
      () => new Error("the connection was reset"),
      (error: Error) => error,
    );
    return { kind: "unknown", cause };
  }

  override read(index: number) {
    return this.#reach().then(() => super.read(index));
  }

  override readAfter(index: number, limitBytes?: number) {
    return this.#reach().then(() => super.readAfter(index, limitBytes));
  }

  override head() {
    return this.#reach().then(() => super.head());
  }

  /** An engine can name the cause only if the server has refused the connection. */
  async #reach(): Promise<void> {
    const { outage } = this.#database;
    const failure = { text: "The database refuses connections.", todo: "Start it." };
    this.failure = outage === "down" ? failure : undefined;
    if (outage !== "down" && outage !== "silent") return;
    await pause(outage === "silent" ? timeoutMs : 1);
    throw new EngineUnavailable(`the database is ${outage}`);
  }
}
