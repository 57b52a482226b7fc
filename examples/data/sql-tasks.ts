// The tasks of a table that is spread over SQLite files.
import { DatabaseSync } from "node:sqlite";
import { rmSync } from "node:fs";
import { defineTask, type StoredFile } from "skein";

export type Row = Record<string, string | number | null>;

export const makeShard = defineTask({
  name: "make-shard",
  run: ({ table, rows }: { table: string; rows: Row[] }, ctx) => {
    // An earlier task of this slot may have left the file.
    rmSync("shard.db", { force: true });
    databaseWith("shard.db", table, rows).close();
    return ctx.put({ path: "shard.db" }, { name: `shard-${ctx.task}.db` });
  },
});

/** Skein prefers a worker that has the shard, so the query moves and the data stays. */
export const queryShard = defineTask({
  name: "query-shard",
  run: async ({ shard, sql }: { shard: StoredFile; sql: string }) =>
    selectAndClose(new DatabaseSync(await shard.path(), { readOnly: true }), sql),
});

/** Runs the second query over the shards' answers, which it sees as the table `parts`. */
export const combine = defineTask({
  name: "combine",
  run: ({ parts, sql }: { parts: Row[][]; sql: string }) => {
    const rows = parts.flat();
    return rows.length === 0 ? [] : selectAndClose(databaseWith(":memory:", "parts", rows), sql);
  },
});

const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`;

function databaseWith(path: string, table: string, rows: readonly Row[]) {
  const db = new DatabaseSync(path);
  const columns = Object.keys(rows[0] ?? {});
  db.exec(`BEGIN; CREATE TABLE ${quoted(table)} (${columns.map(quoted).join()})`);
  const marks = columns.map(() => "?").join();
  const insert = db.prepare(`INSERT INTO ${quoted(table)} VALUES (${marks})`);
  for (const row of rows) insert.run(...columns.map((column) => row[column] ?? null));
  db.exec("COMMIT");
  return db;
}

function selectAndClose(db: ReturnType<typeof databaseWith>, sql: string): Row[] {
  try {
    return db.prepare(sql).all() as Row[];
  } finally {
    db.close();
  }
}
