// Merges the small reads that a leader repeats on every tick into one statement. At rest, a round trip costs both sides
// far more than the queries in it.
//
// One read must not fail or delay another, as the outbox would if its table were locked. So a merged statement has a
// short timeout, and after any failure the reads go separately for a while.

import { systemClock } from "../../lib/clock.ts";
import type { Database } from "./database.ts";
import { sql, type Sql } from "./sql.ts";

interface Poll {
  readonly statement: Sql;
  readonly alone: () => Promise<unknown[]>;
  readonly resolve: (rows: unknown[] | Promise<unknown[]>) => void;
}

const timeoutMs = 500;
const separateMs = 60_000;

const gathering = new WeakMap<Database, Poll[]>();
const failedAt = new WeakMap<Database, number>();

/** The rows may travel as JSON, so they must not have bytes. `connection` is used unless the read is merged. */
export function poll<Row>(
  database: Database,
  connection: "read" | "bulk",
  statement: Sql,
): Promise<Row[]> {
  const alone = () => database[connection]<Row>(statement);
  if (systemClock.now() - (failedAt.get(database) ?? -Infinity) < separateMs) return alone();
  const polls = gathering.get(database) ?? [];
  if (polls.length === 0) {
    gathering.set(database, polls);
    setImmediate(() => void send(database, polls));
  }
  // The caller wrote the statement, so it knows the columns.
  return new Promise<unknown[]>((resolve) => polls.push({ statement, alone, resolve })) as Promise<
    Row[]
  >;
}

async function send(database: Database, polls: readonly Poll[]): Promise<void> {
  gathering.delete(database);
  const merged = polls.length > 1 ? await readMerged(database, polls) : undefined;
  for (const [at, { alone, resolve }] of polls.entries()) resolve(merged?.[at] ?? alone());
}

async function readMerged(database: Database, polls: readonly Poll[]) {
  const lists = polls.map(
    ({ statement }) => sql`(select coalesce(json_agg(polled), '[]') from (${statement}) polled)`,
  );
  try {
    const [row] = await database.read<{ lists: string }>(sql`
      set local statement_timeout = ${timeoutMs}; select json_build_array(${lists})::text as lists`);
    // It has one list of rows for each poll.
    return row && (JSON.parse(row.lists) as unknown[][]);
  } catch {
    // Each caller gets the error of its own read.
    failedAt.set(database, systemClock.now());
    return undefined;
  }
}
