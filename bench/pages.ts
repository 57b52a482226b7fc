/** Fills the tables of docs/performance.md and README.md, so that no figure is copied manually. */
import { skeinVersion } from "./lib/machine.ts";
import { cellOf, comparedCellOf, speedsOf, type Row } from "./lib/rows.ts";
import { median, percentile } from "./lib/statistics.ts";
import { publishable, type Results } from "./results.ts";

const onRedis = "BullMQ on Redis";
const allQueues = [onRedis, "BullMQ", "pg-boss", "DBOS"];

/** The README's rows, including those that Skein loses. Each is one row of a table, beside some peers. */
const headlines: readonly (readonly [title: string, table: string, RegExp, ...peers: string[]])[] =
  [
    ["light load: CPU per job", "production", /all processes/, ...allQueues],
    ["light load: start latency", "production", /job starts/, ...allQueues],
    ["SQLite, 100 jobs/s: enqueue latency", "day", /^100 .*enqueue, p50/, onRedis],
    ["SQLite, 100 jobs/s: CPU per job", "day", /^100 .*server CPU/, onRedis],
    ["SQLite, 100 jobs/s: peak memory", "day", /memory at its peak/, onRedis],
    ["SQLite, 100 jobs/s: memory after GC", "day", /memory after/, onRedis],
    ["SQLite: jobs from separate programs", "rates", /separate/, onRedis],
    ["five-step workflows, sequential", "workflows", /, 1 at a time/, "DBOS"],
    ["five-step workflows, 64 concurrent", "workflows", /, 64 at a time/, "DBOS"],
    ["SQLite: short commands", "commands", /commands/, "GNU parallel", "xargs"],
  ];

/** The README has no room to explain that the column "BullMQ" is its PostgreSQL backend. */
const peerNames: Readonly<Record<string, string>> = { BullMQ: "BullMQ on PostgreSQL" };

const standings = ["ahead of", "tied with", "behind"] as const;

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
    const row = rows.find(({ what }) => pattern.test(what));
    if (!row) throw new Error(`The table ${table} has no row that matches ${pattern}.`);
    const compared = peers.flatMap((peer) => compare(row, peer) ?? []);
    const groups = Object.groupBy(compared, ({ standing }) => standing);
    const others = standings.map((one) => groups[one]?.map(({ text }) => text).join(", ") ?? "");
    return [[title, cellOf(row, "Skein"), ...others]];
  });
  const version = Object.values(results)[0]?.conditions.version ?? "";
  const head = ["benchmark", `Skein ${version}`, ...standings];
  return withSections(readme, () => tableOf(head, cells, { figures: 1 }));
}

/** The factor is the winner's, so it is never below 1. Quartiles on both sides of 1 are a tie. */
function compare(
  row: Row,
  peer: string,
): { standing: (typeof standings)[number]; text: string } | undefined {
  const speeds = speedsOf(row, peer);
  if (!speeds) return undefined;
  const name = peerNames[peer] ?? peer;
  if (percentile(speeds, 0.25) <= 1 && percentile(speeds, 0.75) >= 1)
    return { standing: "tied with", text: name };
  const speed = median(speeds);
  const digits = { minimumSignificantDigits: 2, maximumSignificantDigits: 2 };
  const factor = Math.max(speed, 1 / speed).toLocaleString("en-US", digits);
  return { standing: speed > 1 ? "ahead of" : "behind", text: `${name} **${factor}×**` };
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

/** After the first column come those with figures, which are aligned to the right. */
export function tableOf(
  head: readonly string[],
  rows: readonly string[][],
  { figures = Infinity } = {},
): string {
  const alignments = head.map((_, at) => (at === 0 || at > figures ? "---" : "---:"));
  return [head, alignments, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Replaces the text between each `<!-- name:begin -->` and its `<!-- name:end -->`. */
function withSections(text: string, sectionOf: (name: string) => string): string {
  return text.replaceAll(
    /<!-- ([\w-]+):begin -->.*?<!-- \1:end -->/gs,
    (_, name: string) => `<!-- ${name}:begin -->\n\n${sectionOf(name)}\n\n<!-- ${name}:end -->`,
  );
}
