// A master's three connections: for appends, for reads and for bulk data. Each is opened by its first call, and
// destroyed by any failure, so that the next call looks up the host again and finds a new primary.

import { randomInt } from "node:crypto";
import type { Client, QueryResult } from "pg";
import type { Clock } from "../../lib/clock.ts";
import { JournalHalt } from "../halt.ts";
import { durably, type Database, type Security } from "./database.ts";
import { dial } from "./dial.ts";
import { DatabaseFailure } from "./errors.ts";
import { schemaNamed, sql, type Sql } from "./sql.ts";
import type { PostgresPlace } from "./url.ts";

const callMs = 5_000;
const bulkCallMs = 30_000;

export function connect(place: PostgresPlace, clock: Clock): Database {
  const appends = new Connection(place, clock, callMs);
  const reads = new Connection(place, clock, callMs);
  const bulk = new Connection(place, clock, bulkCallMs);
  // A write that was given up may wait for a standby for hours. This lock keeps more from joining it.
  const writing = sql`select ${durably}, pg_advisory_xact_lock(${randomInt(2 ** 47)})`;
  return {
    schema: schemaNamed(place.schema),
    schemaName: place.schema,
    address: place.address,
    get security() {
      return reads.security;
    },
    trimBound: undefined,
    read: (statement) => reads.call(sql`${opening(callMs)}; ${statement}`),
    bulk: (statement) => bulk.call(sql`${opening(bulkCallMs)}; ${statement}`),
    write: (statement) => bulk.call(sql`${opening(bulkCallMs)}; ${writing}; ${statement}`),
    async writeSecrets(statement, secrets) {
      await bulk.call(sql`with written as (${statement}) ${writing}`, [...secrets]);
    },
    append: (statement) => appends.call(statement),
    async [Symbol.asyncDispose]() {
      for (const connection of [appends, reads, bulk]) connection.close();
    },
  };
}

/** A replica refuses the first statement, so nothing stale is read. The rest overrides the role's defaults. */
function opening(timeoutMs: number): Sql {
  return sql`set transaction isolation level read committed, read write;
    set local statement_timeout = ${timeoutMs}`;
}

class Connection {
  security: Security = "plain";
  readonly #place: PostgresPlace;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  #client: Client | undefined;
  #life = new AbortController();
  #last: Promise<unknown> = Promise.resolve();
  /** The latest timeout. It also fails the calls that waited behind it, so that their waits do not add up. */
  #timeout: DatabaseFailure | undefined;
  #warning: string | undefined;
  #closed: JournalHalt | undefined;

  constructor(place: PostgresPlace, clock: Clock, timeoutMs: number) {
    this.#place = place;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  call<Row>(statement: Sql, values?: unknown[]): Promise<Row[]> {
    const before = this.#timeout;
    const run = (): Promise<Row[]> => this.#run(statement, values, before);
    const result = this.#last.then(run, run);
    this.#last = result;
    return result;
  }

  close(): void {
    this.#closed = new JournalHalt("engine_failed", {
      what: `the journal at ${this.#place.address} is closed`,
      why: "its owner closed it",
      todo: "Reopen it",
    });
    // The goodbye keeps a complaint out of the server's log. Nobody waits for the response.
    void this.#client?.end();
    this.#destroy();
  }

  async #run<Row>(statement: Sql, values: unknown[] | undefined, before: unknown): Promise<Row[]> {
    this.#checkNotGivenUp(before);
    const cancel = this.#clock.after(this.#timeoutMs, () => {
      const why = `it did not respond within ${this.#timeoutMs / 1000} s`;
      this.#timeout = new DatabaseFailure(this.#place.address, new Error(why));
      this.#destroy();
    });
    try {
      const client = this.#client ?? (await this.#open());
      const results: QueryResult | QueryResult[] = await client.query(statement.sql, values);
      if (this.#warning !== undefined) throw new Error(this.#warning);
      // The caller wrote the statement, so it knows the columns.
      return [results].flat().at(-1)?.rows as Row[];
    } catch (error) {
      this.#destroy();
      this.#checkNotGivenUp(before);
      throw new DatabaseFailure(this.#place.address, error);
    } finally {
      cancel();
    }
  }

  #checkNotGivenUp(timeoutBefore: unknown): void {
    if (this.#closed) throw this.#closed;
    if (this.#timeout && this.#timeout !== timeoutBefore) throw this.#timeout;
  }

  async #open(): Promise<Client> {
    const { client, security } = await dial(this.#place, this.#life.signal);
    // A cancelled wait for a synchronous standby reports success, with only a warning.
    client.on("notice", ({ code, message }) => {
      if (this.#client === client && code?.startsWith("01")) this.#warning = message ?? code;
    });
    client.on("error", () => {
      if (this.#client === client) this.#destroy();
    });
    this.#warning = undefined;
    this.security = security;
    return (this.#client = client);
  }

  #destroy(): void {
    this.#client = undefined;
    this.#life.abort();
    this.#life = new AbortController();
  }
}
