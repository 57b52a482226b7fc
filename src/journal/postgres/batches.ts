// The table `batches`, which is the journal. Row 0 stands for the empty journal, and `total` sums the bytes of
// all batches so far.
//
// An append only inserts, and the primary key is its fence (J2). A head row that each append updated would leave
// dead versions, and those slow every append while the application holds a long transaction.

import { linkTo } from "../batch.ts";
import { emptyHead, type EncodedBatch, type Head, type StoredBatch } from "../journal.ts";
import { durably, isReadOnly, type Database } from "./database.ts";
import { sql, type Sql } from "./sql.ts";

/** The most rows that one call reads or deletes. */
const sliceRows = 1_000;
const trimBytesMax = 64 * 1024 * 1024;

export function batchesLayout(schema: Sql): Sql {
  // The lock keeps a late append out of a slot that a trim is emptying. The function's query plans are cached, and a
  // plan that was made for a nearly empty table would use a sequential scan.
  return sql`
    create table ${schema}.batches (
      index bigint primary key, term bigint not null, total bigint not null,
      hash text not null, batch_id text not null, bytes bytea not null);
    alter table ${schema}.batches alter bytes set storage external;
    insert into ${schema}.batches values (0, 0, 0, ${emptyHead.hash}, ${emptyHead.batchId}, '');
    create function ${schema}.append(
      expected bigint, previous text, new_term bigint, new_hash text, new_id text, body bytea
    ) returns bool language plpgsql set enable_seqscan = off as $$ begin
      perform ${durably};
      insert into ${schema}.batches
        select expected + 1, new_term, total + length(body), new_hash, new_id, body
        from ${schema}.batches where index = expected and hash = previous and term <= new_term
        for key share on conflict do nothing;
      return found;
    end $$`;
}

/** Returns whether this call stored the batch. */
export function insertBatch(database: Database, batch: EncodedBatch): Promise<boolean> {
  const { index, previousHash, term, hash, batchId, bytes } = batch;
  return database.callAppend([index - 1, previousHash, term, hash, batchId, bytes]);
}

/** Requires the same privileges and resources as an append, but stores nothing, because no batch has this index. */
export async function probeAppend(database: Database): Promise<void> {
  await database.append(sql`select ${database.schema}.append(-1, '', 0, '', '', '')`);
}

/** Commits a write behind the batch, which is then as durable as that write. Returns false if the batch is gone. */
export async function passBarrier(database: Database, { index, hash }: Head): Promise<boolean> {
  const { schema } = database;
  const rows = await database.append(sql`select ${durably};
    update ${schema}.cluster set barrier = barrier + 1
    where exists (select from ${schema}.batches where index = ${index} and hash = ${hash}) returning 1`);
  return rows.length > 0;
}

export interface JournalBounds extends Head {
  readonly trimmed: number;
  readonly isReadOnly: boolean;
}

/** Returns undefined if the table is empty. */
export async function selectEnds(database: Database): Promise<JournalBounds | undefined> {
  const { schema } = database;
  const [ends] = await database.read<JournalBounds>(sql`
    select index, term, hash, batch_id as "batchId", (select trimmed from ${schema}.cluster),
      ${isReadOnly} as "isReadOnly"
    from ${schema}.batches order by index desc limit 1`);
  return ends;
}

export interface Page {
  readonly trimmed: number;
  readonly head: number;
  /** The batch at `after`, if that is still there. */
  readonly previous: Head | undefined;
  readonly rows: readonly { readonly index: number; readonly bytes: Buffer }[];
}

export async function selectPage(database: Database, after: number, bytes: number): Promise<Page> {
  const { schema } = database;
  const rows = await database.read<Pick<Page, "trimmed" | "head"> & Head & { base64: string }>(sql`
    select (select trimmed from ${schema}.cluster), (select max(index) from ${schema}.batches) as head,
      coalesce(index, -1) as index, term, hash, batch_id as "batchId",
      case when index > ${after} then encode(bytes, 'base64') else '' end as base64
    from (select) one left join ${schema}.batches
      on index between ${after} and ${after + sliceRows}
      and (index <= ${after + 1} or total - ${totalBefore(schema, sql`${after + 1}`)} <= ${bytes})
    order by index`);
  const { trimmed = 0, head = 0 } = rows[0] ?? {};
  const later = rows
    .filter(({ index }) => index > after)
    .map(({ index, base64 }) => ({ index, bytes: Buffer.from(base64, "base64") }));
  return { trimmed, head, previous: rows.find(({ index }) => index === after), rows: later };
}

/** A renewal is no larger than this, even with the longest journal id. */
export const renewalBytesMax = 160;

/**
 * Reads the page after `previous` with a quarter of the traffic, if it is empty or has only a renewal. Returns
 * undefined otherwise. The standby of an idle cluster reads five million such pages per month, and providers charge
 * for what a database sends. So the response has one column, without the bytes that the reader already knows.
 */
export async function selectShortPage(
  database: Database,
  previous: StoredBatch,
): Promise<Page | undefined> {
  const link = linkTo(previous);
  const span = sql`from ${link.at + 1} for ${link.bytes.length}`;
  const [row] = await database.read<{ b: string | null }>(sql`
    select case when index > ${previous.index} then encode(overlay(bytes placing '' ${span}), 'base64') end as b
    from (select * from ${database.schema}.batches order by index desc limit 1) head
    where (index = ${previous.index} and hash = ${previous.hash})
      or (index = ${previous.index + 1} and length(bytes) <= ${renewalBytesMax}
        and encode(substring(bytes ${span}), 'hex') = ${link.bytes.toString("hex")})`);
  if (!row) return undefined;
  // No trim reaches the head, so none has passed `previous`.
  if (row.b === null) return { trimmed: 0, head: previous.index, previous, rows: [] };
  const rest = Buffer.from(row.b, "base64");
  const bytes = Buffer.concat([rest.subarray(0, link.at), link.bytes, rest.subarray(link.at)]);
  const index = previous.index + 1;
  return { trimmed: 0, head: index, previous, rows: [{ index, bytes }] };
}

function totalBefore(schema: Sql, index: Sql): Sql {
  return sql`(select total - length(bytes) from ${schema}.batches where index = ${index})`;
}

/** An expression for the bytes of the batches that are not trimmed. It reads two of them. */
export function batchesBytes(schema: Sql): Sql {
  return sql`coalesce((select total from ${schema}.batches order by index desc limit 1)
    - ${totalBefore(schema, sql`(select trimmed + 1 from ${schema}.cluster)`)}, 0)`;
}

/** An expression for the bytes of the batches up to an index that are not trimmed. */
export function batchesBytesUpTo(schema: Sql, index: Sql): Sql {
  return sql`greatest(0, (select total from ${schema}.batches where index = (${index}))
    - ${totalBefore(schema, sql`(select trimmed + 1 from ${schema}.cluster)`)})`;
}

/** Deletes one slice after `from` and up to `to`, but never the head. Returns the trim point. */
export async function deleteSlice(database: Database, from: number, to: number): Promise<number> {
  const { schema, trimBound = sql`${to}` } = database;
  // The lock comes first, so that the bound sees what the lock's last holder wrote.
  const [row] = await database.write<{ trimmed: number }>(sql`
    select from ${schema}.cluster for update;
    update ${schema}.cluster set trimmed = greatest(trimmed, (
      select max(index) from ${schema}.batches
      where index between ${from} and ${Math.min(to, from + sliceRows)} and index <= (${trimBound})
        and index < (select max(index) from ${schema}.batches)
        and total - ${totalBefore(schema, sql`${from + 1}`)} <= ${trimBytesMax}));
    delete from ${schema}.batches where index between ${from} and (select trimmed from ${schema}.cluster);
    select trimmed from ${schema}.cluster`);
  return row?.trimmed ?? from;
}
