/** Fills the tables of docs/performance.md and README.md, so that no figure is copied manually. */
import { skeinVersion } from "./lib/machine.ts";
import { cellOf, comparedCellOf, ratiosOf, spreadOf } from "./lib/rows.ts";
import { publishable, type Results } from "./results.ts";

const onRedis = "BullMQ on Redis";
const allQueues = [onRedis, "BullMQ", "pg-boss", "DBOS"];

/** The README's rows, including those that Skein loses: the matching rows of a table, beside some peers. `*` is the match. */
const headlines: readonly (readonly [title: string, table: string, RegExp, ...peers: string[]])[] =
  [
    ["production day: CPU per job", "production", /all processes/, ...allQueues],
    ["production day: start latency", "production", /job starts/, ...allQueues],
    ["SQLite, 100 jobs/s: enqueue latency", "day", /^100 .*enqueue, p50/, onRedis],
    ["SQLite, 100 jobs/s: CPU per job", "day", /^100 .*server CPU/, onRedis],
    ["SQLite, 100 jobs/s: *", "day", /memory.*/, onRedis],
    ["separate programs on SQLite", "rates", /separate/, onRedis],
    ["five-step workflows, sequential", "workflows", /, 1 at a time/, "DBOS"],
    ["five-step workflows, 64 concurrent", "workflows", /, 64 at a time/, "DBOS"],
    ["short commands with `map`", "commands", /commands/, "GNU parallel", "xargs"],
  ];

export function withFigures(page: string, all: Results): string {
  const results = publishable(all);
  return withSections(page, (name) => {
    if (name === "version") return originOf(results);
    const rows = results[name]?.rows ?? [];
    if (rows.length === 0) return "This table has not been measured for that version.";
    const columns = [...new Set(rows.flatMap(({ samples }) => Object.keys(samples)))];
    const cells = rows.map((row) => [row.what, ...columns.map((one) => comparedCellOf(row, one))]);
    return tableOf(["what", ...columns], cells);
  });
}

export function withSpeed(readme: string, all: Results): string {
  const results = publishable(all);
  const cells = headlines.flatMap(([title, table, pattern, ...peers]) => {
    const rows = results[table]?.rows ?? [];
    if (rows.length === 0) return [];
    const chosen = rows.filter(({ what }) => pattern.test(what));
    if (chosen.length === 0)
      throw new Error(`The table ${table} has no row that matches ${pattern}.`);
    return chosen.map((row) => {
      const others = peers.flatMap((peer) => {
        const ratios = ratiosOf(row, "Skein", peer);
        return ratios ? `${peer} ${spreadOf(ratios)}` : [];
      });
      const match = pattern.exec(row.what)?.[0] ?? "";
      return [title.replace("*", match), cellOf(row, "Skein"), others.join(", ")];
    });
  });
  const version = Object.values(results)[0]?.conditions.version ?? "";
  const head = ["median", `Skein ${version}`, "Skein ÷ others (quartiles)"];
  return withSections(readme, () => tableOf(head, cells));
}

function originOf(results: Results): string {
  const all = Object.values(results);
  if (!all[0]) return "Nothing has been measured yet.";
  const { version, machine } = all[0].conditions;
  const days = [...new Set(all.map(({ date }) => date.slice(0, 10)))].toSorted().join(" and ");
  const peers = [...new Set(all.flatMap(({ conditions }) => conditions.peers))].join(", ");
  const origin = `All figures are of version ${version}, measured on ${days}. Machine: ${machine}.\nOther software: ${peers || "none"}.`;
  if (version === skeinVersion()) return origin;
  return `${origin}\n**The text describes the benchmarks of ${skeinVersion()}, whose loads and settings may differ from those of that run.**`;
}

export function tableOf(head: readonly string[], rows: readonly string[][]): string {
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
