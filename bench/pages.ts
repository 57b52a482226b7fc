/** Fills the tables of docs/performance.md and README.md, so that no figure is copied manually. */
import { cellOf, type Row } from "./lib/rows.ts";
import { publishable, type Results } from "./results.ts";

/** The README's rows, including those that Skein loses. Each is a row of a table, beside some peers. */
const headlines: readonly (readonly [title: string, table: string, RegExp, ...peers: string[]])[] =
  [
    ["production day: CPU per job", "production", /all processes/, "BullMQ", "pg-boss", "DBOS"],
    ["production day: start latency", "production", /job starts/, "BullMQ", "pg-boss", "DBOS"],
    ["production day: enqueue latency", "production", /enqueue, p50/, "BullMQ", "pg-boss", "DBOS"],
    ["100 jobs/s: CPU per job", "postgres-day", /server CPU/, "BullMQ", "pg-boss", "DBOS"],
    ["100 jobs/s on SQLite: enqueue latency", "day", /^100 .*enqueue, p50/, "BullMQ on Redis"],
    ["100 jobs/s on SQLite: CPU per job", "day", /^100 .*server CPU/, "BullMQ on Redis"],
    ["100 jobs/s on SQLite: memory", "day", /memory/, "BullMQ on Redis"],
    ["separate programs on SQLite", "rates", /separate/, "BullMQ on Redis"],
    ["five-step workflows, sequential", "workflows", /, 1 at a time/, "DBOS"],
    ["five-step workflows, 64 concurrent", "workflows", /, 64 at a time/, "DBOS"],
    ["short commands with `map`", "commands", /commands/, "GNU parallel", "xargs"],
  ];

export function withFigures(page: string, all: Results): string {
  const results = publishable(all);
  return withSections(page, (name) => {
    if (name === "version") return originOf(results);
    const rows = rowsOf(results, name);
    if (rows.length === 0) return "This table has not been measured for that version.";
    const columns = [...new Set(rows.flatMap(({ samples }) => Object.keys(samples)))];
    const cells = rows.map((row) => [row.what, ...columns.map((one) => cellOf(row, one))]);
    return tableOf(["what", ...columns], cells);
  });
}

export function withSpeed(readme: string, all: Results): string {
  const results = publishable(all);
  const cells = headlines.flatMap(([title, table, pattern, ...peers]) => {
    const rows = rowsOf(results, table);
    if (rows.length === 0) return [];
    const row = rows.find(({ what }) => pattern.test(what));
    if (!row) throw new Error(`The table ${table} has no row that matches ${pattern}.`);
    const others = peers.map((peer) => `${peer} ${cellOf(row, peer)}`);
    return [[title, cellOf(row, "Skein"), others.join(", ")]];
  });
  const version = Object.values(results)[0]?.conditions.version ?? "";
  return withSections(readme, () => tableOf(["median", `Skein ${version}`, "others"], cells));
}

function originOf(results: Results): string {
  const all = Object.values(results);
  if (!all[0]) return "Nothing has been measured yet.";
  const { version, machine } = all[0].conditions;
  const days = [...new Set(all.map(({ date }) => date.slice(0, 10)))].toSorted().join(" and ");
  const peers = [...new Set(all.flatMap(({ conditions }) => conditions.peers))].join(", ");
  return `All figures are of version ${version}, measured on ${days}. Machine: ${machine}.\nOther software: ${peers || "none"}.`;
}

function rowsOf(results: Results, table: string): Row[] {
  return Object.entries(results).flatMap(([part, { rows }]) =>
    rows.filter((row) => (row.table ?? part) === table),
  );
}

function tableOf(head: readonly string[], rows: readonly string[][]): string {
  const alignments = head.map((_, at) => (at === 0 ? "---" : "---:"));
  return [head, alignments, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Replaces the text between each `<!-- name:begin -->` and its `<!-- name:end -->`. */
function withSections(text: string, sectionOf: (name: string) => string): string {
  return text.replaceAll(
    /<!-- ([\w-]+):begin -->.*?<!-- \1:end -->/gs,
    (_, name: string) => `<!-- ${name}:begin -->\n\n${sectionOf(name)}\n\n<!-- ${name}:end -->`,
  );
}
