// The table `parts`, an object store. A call transfers one part, so that it does not block the other users of the
// connection for long. Each row has the size of the entire object, and an object exists only while it has all of its
// parts.

import { StoreUnavailable } from "../../lib/objects/object-store.ts";
import type { GetOptions, ListedObject } from "../../lib/objects/object-store.ts";
import type { ObjectBody, ObjectStore } from "../../lib/objects/object-store.ts";
import type { Database } from "./database.ts";
import { DatabaseFailure } from "./errors.ts";
import { sql, type Sql } from "./sql.ts";

const partBytes = 1024 * 1024;
const listedKeysMax = 1_000;
export const deletedPartsMax = 64;

export function partsLayout(schema: Sql): Sql {
  return sql`
    create table ${schema}.parts (
      key text collate "C", part int, size bigint not null, bytes bytea not null, primary key (key, part));
    alter table ${schema}.parts alter bytes set storage external`;
}

export function partsStore(database: Database): ObjectStore {
  return new PartsStore(database);
}

class PartsStore implements ObjectStore {
  readonly address: string;
  readonly #database: Database;
  readonly #table: Sql;

  constructor(database: Database) {
    this.address = database.address;
    this.#database = database;
    this.#table = sql`${database.schema}.parts`;
  }

  async put(key: string, body: ObjectBody, signal?: AbortSignal): Promise<void> {
    let part = 0;
    for await (const bytes of partsOf(body)) {
      // A failover in between may have lost the part before this one.
      const insert = sql`insert into ${this.#table} select ${[key, part, body.size, bytes]}
        where ${part === 0} or exists (select from ${this.#table} where key = ${key} and part = ${part - 1})
        returning 1`;
      if ((await this.#call("write", insert, signal)).length === 0) throw this.#vanished(key);
      part++;
    }
  }

  async get(key: string, { range, signal }: GetOptions = {}) {
    const whole = sql`select size from ${this.#table} where key = ${key}
      group by size having sum(length(bytes)) = size`;
    const [found] = await this.#call<{ size: number }>("bulk", whole, signal);
    const { start = 0, end = Infinity } = range ?? {};
    return found && this.#chunks(key, start, Math.min(end, found.size), signal);
  }

  async *#chunks(key: string, start: number, end: number, signal: AbortSignal | undefined) {
    for (let at = start; at < end; at += partBytes - (at % partBytes)) {
      const span = [(at % partBytes) + 1, Math.min(end - at, partBytes)];
      const select = sql`select encode(substr(bytes, ${span}), 'base64') from ${this.#table}
        where key = ${key} and part = ${Math.floor(at / partBytes)}`;
      const [row] = await this.#call<{ encode: string }>("bulk", select, signal);
      if (!row) throw this.#vanished(key);
      yield Buffer.from(row.encode, "base64");
    }
  }

  async *list(prefix: string, signal?: AbortSignal): AsyncIterable<ListedObject> {
    for (let from = sql`key >= ${prefix}`; ;) {
      const select = sql`select key, sum(length(bytes)) as size from ${this.#table}
        where ${from} group by key order by key limit ${listedKeysMax}`;
      const rows = await this.#call<ListedObject>("bulk", select, signal);
      const page = rows.filter(({ key }) => key.startsWith(prefix));
      yield* page;
      const last = page[listedKeysMax - 1];
      if (!last) return;
      from = sql`key > ${last.key}`;
    }
  }

  async delete(keys: readonly string[], signal?: AbortSignal): Promise<void> {
    for (let at = 0; at < keys.length;) {
      const some = sql`key in (${keys.slice(at, at + deletedPartsMax)})`;
      const slice = sql`delete from ${this.#table} where ctid = any (array(
          select ctid from ${this.#table} where ${some} limit ${deletedPartsMax}));
        select from ${this.#table} where ${some} limit 1`;
      if ((await this.#call("write", slice, signal)).length === 0) at += deletedPartsMax;
    }
  }

  async #call<Row>(way: "bulk" | "write", statement: Sql, signal?: AbortSignal): Promise<Row[]> {
    try {
      signal?.throwIfAborted();
      return await this.#database[way]<Row>(statement);
    } catch (error) {
      const { kind, message, todo } =
        error instanceof DatabaseFailure ? error : new DatabaseFailure(this.address, error);
      throw new StoreUnavailable(kind === "read_only" ? "refused" : kind, `${message}.`, todo);
    }
  }

  #vanished(key: string): StoreUnavailable {
    const message = `Part of object ${key} is missing from ${this.address}.`;
    return new StoreUnavailable("away", message, "Retry.");
  }
}

/**
 * Yields the last part only after the source has ended without an error. The buffer of a part is reused for the next
 * part.
 */
async function* partsOf({ size, chunks }: ObjectBody): AsyncIterable<Uint8Array> {
  const part = Buffer.allocUnsafe(Math.min(size, partBytes));
  let [filled, total] = [0, 0];
  for await (const chunk of chunks) {
    total += chunk.length;
    if (total > size) break;
    for (let at = 0; at < chunk.length;) {
      if (filled === partBytes) yield part;
      filled %= partBytes;
      const piece = chunk.subarray(at, at + partBytes - filled);
      part.set(piece, filled);
      filled += piece.length;
      at += piece.length;
    }
  }
  if (total !== size) throw new RangeError(`expected an object of ${size} bytes, got ${total}`);
  yield part.subarray(0, filled);
}
