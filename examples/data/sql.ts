// SQL over replicated shards. The masters keep the schema and the list of shards under the table's name.
// The table must outlast this program, so start `skein up` in another terminal first.
//
//     export SKEIN_URL=http://127.0.0.1:7420
//     npx tsx examples/data/samples.ts samples
//     npx tsx examples/data/sql.ts load sales samples/sales.csv
//     npx tsx examples/data/sql.ts query sales "SELECT city, sum(cents) AS cents FROM sales GROUP BY city" \
//       "SELECT city, sum(cents) AS cents FROM parts GROUP BY city"
import { parse } from "csv-parse";
import { createReadStream } from "node:fs";
import { connect, type StoredFile } from "skein";
import { combine, makeShard, queryShard, type Row } from "./sql-tasks.ts";

interface Table {
  columns: string[];
  shards: StoredFile[];
}

const rowsPerShard = 12_500;
const [command, table = "", first = "", second = "SELECT * FROM parts"] = process.argv.slice(2);
await using skein = await connect({ temporary: false });
if (command === "load") await load(first);
else if (command === "query") await query(first, second);
else throw new Error("Usage: sql.ts load TABLE FILE.csv, or sql.ts query TABLE SQL [SQL]");

/** The file must be UTF-8, with commas and a header. */
async function load(path: string): Promise<void> {
  let columns: string[] = [];
  async function* inputs() {
    const rows: Row[] = [];
    const options = { bom: true, skip_empty_lines: true, columns: true };
    for await (const texts of createReadStream(path).pipe(parse(options))) {
      const cells = Object.entries(texts as Record<string, string>);
      if (columns.length === 0) columns = cells.map(([name]) => name);
      rows.push(Object.fromEntries(cells.map(([name, text]) => [name, numberOrText(text)])));
      if (rows.length === rowsPerShard) yield { table, rows: rows.splice(0) };
    }
    if (rows.length > 0) yield { table, rows };
  }
  const shards = await (await skein.map(makeShard, inputs())).results();
  await skein.keep(table, { columns, shards } satisfies Table);
  console.log(`${table} (${columns.join(", ")}) has ${shards.length} shards`);
}

async function query(onEachShard: string, onParts: string): Promise<void> {
  const kept = await skein.kept<Table>(table);
  if (!kept) throw new Error(`There is no table ${table}. Load it first.`);
  const parts = await skein.map(
    queryShard,
    kept.shards.map((shard) => ({ shard, sql: onEachShard })),
  );
  // A mistake in the query should show SQLite's own message.
  for await (const outcome of parts.outcomes())
    if (outcome.state === "failed") throw new Error(outcome.error.message);
  const rows = await skein.run(combine, { parts: parts.outputs, sql: onParts });
  for (const row of rows) console.log(JSON.stringify(row));
}

/** A code with leading zeros or many digits stays text. */
function numberOrText(text: string): number | string {
  return /^-?(?:0|[1-9]\d{0,14})(?:\.\d+)?$/.test(text) ? Number(text) : text;
}
