// The table `outbox`, and the functions with which an application adds a row in its own transaction.
//
// - A row is known by a random id, because a restored sequence would repeat its numbers. `place` only orders rows.
// - The type `json` keeps the caller's text. `jsonb` would refuse a zero character, and reorder the keys.
// - `retry` is -infinity for a new row, and infinity for one that is set aside, which only an operator makes due again.
// - A change to the function reaches existing databases only through `migrate`.

import type { Database } from "./database.ts";
import { poll } from "./polls.ts";
import { sql, unlogged, type Sql } from "./sql.ts";

/** The table of limits is in another layer, so a test compares the two. */
export const outboxLimits = {
  inputBytesMax: 4 * 1024 * 1024,
  optionsBytesMax: 256 * 1024,
  idCharsMax: 255,
  roundRowsMax: 500,
  roundBytesMax: 4 * 1024 * 1024,
} as const;

export function outboxLayout(schema: Sql): Sql {
  return sql`
    create table ${schema}.outbox (
      row_id uuid primary key, place bigint generated always as identity,
      task text not null, id text not null, input json not null, options json not null, bytes int not null,
      made timestamptz not null default clock_timestamp(),
      retry timestamptz not null default '-infinity', code text, error text);
    create index on ${schema}.outbox (retry, place);
    ${enqueueFunction(schema)}`;
}

/** Only the function of 0.7.0 and 0.8.0 contains this, so a migration never replaces that of a later version. */
const formerCheck = "input_bytes > 262144 then";

function enqueueFunction(schema: Sql): Sql {
  const { inputBytesMax, optionsBytesMax, idCharsMax } = outboxLimits;
  // In a database without an encoding, `convert_to` also refuses the bytes that would make every read fail.
  return sql`
    create or replace function ${schema}.enqueue(
      task text, input json default 'null', id text default null, options json default '{}'
    ) returns text language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
    declare
      own uuid := gen_random_uuid();
      input_bytes int := length(convert_to(input::text, 'UTF8'));
      options_bytes int := length(convert_to(options::text, 'UTF8'));
    begin
      if task is null or task !~ '^(topic/)?[A-Za-z0-9_][A-Za-z0-9_.:@#-]{0,127}$' then
        raise invalid_parameter_value using message = 'The task of a job is not a name.',
          hint = 'Give the name from its defineTask: up to 128 letters, digits and _ . : @ # -.';
      elsif input is null then
        raise invalid_parameter_value using message = 'The input of a job is NULL, which is not JSON.',
          hint = 'Leave the input out, or write ''null'' in quotes.';
      elsif input_bytes > ${inputBytesMax} then
        raise invalid_parameter_value using
          message = format('The input has %s bytes, which is more than ${inputBytesMax / 1024 / 1024} MiB.', input_bytes),
          hint = 'Store the data elsewhere, and enqueue its address.';
      elsif id in ('', '.', '..') or length(convert_to(id, 'UTF8'), 'UTF8') > ${idCharsMax} or id ~ E'[\\x01-\\x1f\\x7f]' then
        raise invalid_parameter_value using message = 'The id of a job is not valid.',
          hint = 'Give 1 to ${idCharsMax} characters without a control character, other than "." and "..".';
      elsif options is null or json_typeof(options) <> 'object' or options_bytes > ${optionsBytesMax} then
        raise invalid_parameter_value using
          message = 'The options of a job must be a JSON object of up to ${optionsBytesMax / 1024} KiB.',
          hint = 'Leave them out, or write some such as ''{"delay": "5m"}''.';
      end if;
      id := coalesce(id, own::text);
      insert into ${schema}.outbox (row_id, task, id, input, options, bytes)
        values (own, task, id, input, options, input_bytes + options_bytes);
      return id;
    end $$`;
}

/**
 * It runs with its caller's rights, so a role that may enqueue may also publish, and needs no further grant. A row of a
 * message has its topic's address as its task.
 */
function publishFunction(schema: Sql): Sql {
  return sql`
    create or replace function ${schema}.publish(
      topic text, message json default 'null', id text default null, options json default '{}'
    ) returns text language plpgsql set search_path = pg_catalog, pg_temp as $$
    declare
      id_chars_max int := ${outboxLimits.idCharsMax} - length('topic/' || topic || '/');
    begin
      if topic is null or topic !~ '^[A-Za-z0-9_][A-Za-z0-9_.:@#-]{0,127}$' then
        raise invalid_parameter_value using message = 'The topic of a message is not a name.',
          hint = 'Give the name from its defineTopic: up to 128 letters, digits and _ . : @ # -.';
      elsif length(convert_to(id, 'UTF8'), 'UTF8') > id_chars_max then
        raise invalid_parameter_value using hint = 'Use a hash of it.',
          message = format('The id of a message to %s has more than %s characters.', topic, id_chars_max);
      end if;
      return ${schema}.enqueue('topic/' || topic, message, id, options);
    end $$;
    grant execute on function ${schema}.publish to public`;
}

export interface OutboxRow {
  readonly row: string;
  readonly place: number;
  readonly task: string;
  readonly id: string;
  /** These two are JSON, as the caller wrote it. */
  readonly input: string;
  readonly options: string;
  readonly ageMs: number;
}

/** The number of refused rows, and the oldest of them. */
export interface RefusedRows extends Pick<OutboxRow, "task" | "ageMs"> {
  readonly rows: number;
  /** How many of them are not retried. */
  readonly setAside: number;
  readonly code: string;
  readonly error: string;
}

/** The refused rows that have the same task, the same concurrency option, and the same value in the key's field. */
export interface RefusedGroup {
  readonly task: string;
  /** The JSON of their options, with only `concurrency`. */
  readonly options: string;
  /** The JSON of their inputs, with only the field that their task takes its key from. */
  readonly input: string;
  readonly firstPosition: number;
  /** The row that is retried last. */
  readonly lastRow: string;
}

/** The rows for a caller's id. `error` is null unless the leader has refused them all. */
export interface WaitingRow extends Pick<OutboxRow, "task" | "id"> {
  readonly error: string | null;
  /** One that has not been refused mentions `reuseId`. */
  readonly mayReuse: boolean;
}

/** The positions of the oldest and the newest row that no round has enqueued or refused yet. */
export interface UnreadRows {
  readonly first: number;
  readonly last: number;
}

/** What decides whether an erasure or a filter selects a row's job. */
export interface RowOwner extends Pick<OutboxRow, "row" | "task" | "id"> {
  /** The JSON of these six options. */
  readonly queue: string | null;
  readonly unique: string | null;
  readonly labels: string | null;
  readonly tenant: string | null;
  readonly sender: string | null;
  readonly senderTenant: string | null;
  /** The JSON of its input, with only the field that its task takes the tenant from. */
  readonly input: string;
}

/** For each task, the field of its input that it takes a key from. */
type KeyFields = readonly { readonly task: string; readonly field: string }[];

/** A refused row is retried unless it is set aside. The pending rows are the new and the retried ones. */
const rowsOfKind = {
  refused: sql`retry > '-infinity'`,
  retried: sql`isfinite(retry)`,
  pending: sql`retry < 'infinity'`,
};
export type RowKind = keyof typeof rowsOfKind;

const ownersAtOnce = 2_000;

/** The JSON operators would fail for the entire query if one row had an escaped zero character. */
const concurrencyPattern = String.raw`"concurrency"\s*:\s*\{(?:[^"{}]|"(?:[^"\\]|\\.)*")*\}`;

/** Holds any field that is a valid key, even if all its characters are escaped. */
const fieldCharsMax = 4_096;

/**
 * The JSON of a top-level field of a row's column. The operator would fail on some Unicode escapes, so each \u becomes
 * \/u while it reads the column. Each \/ first becomes \//, so that both can be reversed.
 */
function fieldOf(column: Sql, name: Sql): Sql {
  const masked = sql`replace(replace(${column}::text, ${"\\/"}, ${"\\//"}), ${"\\u"}, ${"\\/u"})`;
  const field = sql`left((${masked}::json -> ${name})::text, ${fieldCharsMax})`;
  return sql`regexp_replace(${field}, ${String.raw`\\/([/u])`}, ${String.raw`\\\1`}, 'g')`;
}

/** A row's input, with only the field that `withKeyField` has joined. */
const keyedInput = sql`case when field is null then '{}'
  else concat('{', to_json(field)::text || ':' || ${fieldOf(sql`input`, sql`field`)}, '}') end`;

function withKeyField(fields: KeyFields): Sql {
  return sql`left join json_to_recordset(${JSON.stringify(fields)}::json) keyed (task text, field text) using (task)`;
}

const ageMs = sql`greatest(0, floor(1000 * extract(epoch from now() - made))) as "ageMs"`;
const errorCharsMax = 1_000;

export class OutboxTable {
  readonly schema: string;
  readonly #database: Database;
  readonly #table: Sql;
  readonly #due: Sql;

  constructor(database: Database) {
    this.schema = database.schemaName;
    this.#database = database;
    this.#table = sql`${database.schema}.outbox`;
    this.#due = sql`from ${this.#table} where retry <= now() order by retry, place`;
  }

  /**
   * Replaces the function of an earlier release, and adds the one that publishes. That keeps its owner and grants, and waits for no caller's
   * transaction. The tables are unchanged, so the schema keeps its layout version.
   */
  async migrate({ hasTopics }: { readonly hasTopics: boolean }): Promise<void> {
    const { schema } = this.#database;
    const known = await this.#database.bulk<{ name: string; isFormer: boolean }>(sql`
      select proname as name, strpos(prosrc, ${formerCheck}) > 0 as "isFormer"
      from pg_proc p join pg_namespace n on n.oid = pronamespace
      where nspname = ${this.schema} and proname in ('enqueue', 'publish')`);
    if (hasTopics && !known.some(({ name }) => name === "publish"))
      await this.#database.write(sql`${enqueueFunction(schema)}; ${publishFunction(schema)}`);
    else if (known.some(({ isFormer }) => isFormer))
      await this.#database.write(enqueueFunction(schema));
  }

  /** Resets the rows that were waiting for a subscriber to new, so that they are read before all later rows. */
  async wake(addresses: readonly string[]): Promise<void> {
    await this.#database.write(sql`
      update ${this.#table} set retry = '-infinity', code = null, error = null
      where retry > '-infinity' and retry < 'infinity' and task in (select unnest(array[${addresses}]))`);
  }

  /** Cheaper than a `read` that finds nothing, for which the server still describes every column. */
  async hasRows(): Promise<boolean> {
    return (await poll(this.#database, "bulk", sql`select ${this.#due} limit 1`)).length > 0;
  }

  /** Reads the rows of one round. New rows go before those that were refused (I9). */
  async read(): Promise<{ readonly rows: readonly OutboxRow[]; readonly isFull: boolean }> {
    const { roundRowsMax, roundBytesMax } = outboxLimits;
    const rows = await this.#database.bulk<OutboxRow & { total: number }>(sql`
      select replace(row_id::text, '-', '') as row, place, task, id, input::text, options::text, total, ${ageMs}
      from (select *, sum(bytes) over (order by retry, place) as total from
        (select * ${this.#due} limit ${roundRowsMax}) due) summed
      where total - bytes < ${roundBytesMax} order by retry, place`);
    const bytes = rows.at(-1)?.total ?? 0;
    return { rows, isFull: rows.length === roundRowsMax || bytes >= roundBytesMax };
  }

  async unread(): Promise<UnreadRows | undefined> {
    const [rows] = await this.#database.bulk<UnreadRows>(sql`
      select min(place) as first, max(place) as last from ${this.#table}
      where retry = '-infinity' having min(place) is not null`);
    return rows;
  }

  /** Scans the table, because an index would slow down the applications' inserts. */
  async waiting(
    callers: readonly Pick<OutboxRow, "task" | "id">[],
  ): Promise<readonly WaitingRow[]> {
    // One id that the database's encoding lacks must not fail the query for all.
    const names = callers.map(({ task, id }) => Buffer.from(`${task} ${id}`).toString("hex"));
    return this.#database.bulk<WaitingRow>(sql`
      select distinct on (task, id) task, id, error,
        error is null and strpos(options::text, '"reuseId"') > 0 as "mayReuse" from ${this.#table}
      where convert_to(task || ' ' || id, 'UTF8') in (select decode(unnest(array[${names}]), 'hex'))
        and retry < 'infinity'
      order by task, id, error is not null, "mayReuse" desc, place`);
  }

  async remove(rows: readonly string[]): Promise<void> {
    if (rows.length === 0) return;
    const ids = sql`array(select unnest(array[${rows}])::uuid)`;
    await this.#database.write(sql`delete from ${this.#table} where row_id = any (${ids})`);
  }

  /** A row in `behind` is retried together with the row that it maps to, one in `setAside` never, and any other after a minute. */
  async refuse(
    rows: ReadonlyMap<string, { code: string; message: string; hint: string }>,
    behind?: ReadonlyMap<string, string>,
    setAside?: ReadonlySet<string>,
  ): Promise<void> {
    if (rows.size === 0) return;
    const values = [...rows].map(([row, { code, message, hint }]) => {
      // A message may quote the caller, and not every database can store every character.
      const error = `${message} ${hint}`.slice(0, errorCharsMax).replaceAll(/[^ -~]/g, "?");
      return { id: row, code, error, ahead: behind?.get(row), aside: setAside?.has(row) };
    });
    await this.#database.write(sql`
      update ${this.#table} set code = refused.code, error = refused.error, retry = coalesce(
        case when refused.aside then 'infinity'::timestamptz end,
        (select retry from ${this.#table} other where other.row_id = refused.ahead), now() + interval '1 minute')
      from json_to_recordset(${unlogged(JSON.stringify(values))}::json)
        refused (id uuid, code text, error text, ahead uuid, aside boolean)
      where row_id = refused.id`);
  }

  /**
   * Parses the options of every refused row before that position, so it is slow if there are many. It also parses the
   * inputs of the tasks in `keyFields`, which names the field that each task takes its key from.
   */
  async refusedGroups(
    place: number,
    except: readonly string[],
    keyFields: KeyFields,
  ): Promise<readonly RefusedGroup[]> {
    return this.#database.bulk<RefusedGroup>(sql`
      select task, concat('{', substring(options::text from ${concurrencyPattern}), '}') as options,
        ${keyedInput} as input,
        min(place) as "firstPosition", (array_agg(row_id::text order by retry desc))[1] as "lastRow"
      from ${this.#table} ${withKeyField(keyFields)}
      where isfinite(retry) and place < ${place}
        and row_id not in (select unnest(array[${except}])::uuid) group by 1, 2, 3`);
  }

  /** Yields all rows, a page at a time, and each once for every field of its task. Rows may be removed in between. */
  async *owners(tenantFields: KeyFields, only?: RowKind): AsyncIterable<readonly RowOwner[]> {
    const among = only ? rowsOfKind[only] : sql`true`;
    for (let after = "0".repeat(32); ;) {
      const rows = await this.#database.bulk<RowOwner>(sql`
        select replace(row_id::text, '-', '') as row, task, id, ${keyedInput} as input,
          ${fieldOf(sql`options`, sql`'queue'`)} as queue,
          ${fieldOf(sql`options`, sql`'unique'`)} as "unique",
          ${fieldOf(sql`options`, sql`'labels'`)} as labels,
          ${fieldOf(sql`options`, sql`'tenant'`)} as tenant,
          ${fieldOf(sql`options`, sql`'sender'`)} as sender,
          ${fieldOf(sql`options`, sql`'senderTenant'`)} as "senderTenant"
        from (select * from ${this.#table} where row_id > ${after}::uuid and ${among}
          order by row_id limit ${ownersAtOnce}) page ${withKeyField(tenantFields)}
        order by row_id`);
      yield rows;
      const last = rows.at(-1);
      if (!last || rows.length < ownersAtOnce) return;
      after = last.row;
    }
  }

  async refused(): Promise<RefusedRows | undefined> {
    const refused = sql`from ${this.#table} where retry > '-infinity'`;
    const [oldest] = await this.#database.bulk<RefusedRows>(sql`
      select (select count(*) ${refused}) as rows, (select count(*) ${refused} and retry = 'infinity') as "setAside",
        task, code, error, ${ageMs} ${refused} order by place limit 1`);
    return oldest;
  }
}
