/** Fills the tables of docs/performance.md and README.md, so that no figure is copied manually. */
import { figure, type Measured } from "../rows.ts";
import { median } from "../statistics.ts";
import {
  commonConditions,
  commonParts,
  separatePart,
  tables,
  type Conditions,
  type PartName,
  type Results,
} from "./results.ts";

/** The README's rows, including those that Skein loses. Each is a line of a part, beside some peers. */
const headlines: readonly (readonly [string, PartName, RegExp, ...peers: string[]])[] = [
  ["100 jobs/s: enqueue latency", "day-100", /enqueue, p50/, "BullMQ"],
  ["100 jobs/s: CPU per job", "day-100", /server CPU/, "BullMQ"],
  ["100 jobs/s: memory", "day-100", /memory/, "BullMQ"],
  ["full speed, 64 callers", "rates", /fire-and-forget$/, "BullMQ"],
  ["full speed, separate programs", "rates", /separate/, "BullMQ"],
  ["five-step workflows, sequential", "workflows", /, 1 at a time/, "DBOS"],
  ["five-step workflows, 64 concurrent", "workflows", /, 64 at a time/, "DBOS"],
  ["short commands with `map`", "commands", /commands/, "GNU parallel", "xargs"],
  ["failover after `kill -9`", "failover", /killed, on PostgreSQL/],
];

export function withFigures(page: string, results: Results): string {
  const { version, machine, lastRelease, peers } = commonConditions(results);
  const days = new Set(commonParts(results).map(({ date }) => date.slice(0, 10)));
  const when = [...days].toSorted().join(" and ");
  const origin = `Unless a table states otherwise, figures are of version ${version}, measured on ${when}. Machine: ${machine}.\nPeers: ${peers}.`;
  const heads: Record<string, string> = {
    hosted: "Skein",
    "--app": "`--app`",
    last: lastRelease,
    "a spawn loop": "`spawn` loop",
  };
  let text = withSection(page, "version", origin);
  for (const [name, table] of Object.entries(tables)) {
    const columns = [...table.columns, ...("sparse" in table ? table.sparse : [])];
    const lines = table.parts.flatMap((part) => results[part]?.lines ?? []);
    const rows = lines.map((line) => [line.what, ...columns.map((one) => cellOf(line, one))]);
    const titles = columns.map((one) => heads[one] ?? one);
    const own = name === separatePart ? results[name] : undefined;
    const below = own ? `\n\n${originOf(own.conditions, own.date)}` : "";
    text = withSection(text, name, tableOf(["what", ...titles], rows) + below);
  }
  return text;
}

/** A production day is measured by its own command, so its table states its own conditions. */
export function withProductionDay(
  page: string,
  of: Conditions,
  lines: readonly Measured[],
): string {
  const columns = Object.keys(lines[0]?.samples ?? {});
  const rows = lines.map((line) => [line.what, ...columns.map((one) => cellOf(line, one))]);
  const origin = originOf(of, new Date().toISOString());
  return withSection(page, "production", `${tableOf(["what", ...columns], rows)}\n\n${origin}`);
}

function originOf({ version, machine, peers }: Conditions, date: string): string {
  return `Version ${version}, measured on ${date.slice(0, 10)}. Machine: ${machine}.\nPeers: ${peers}.`;
}

export function withSpeed(readme: string, results: Results): string {
  const { version } = commonConditions(results);
  const rows = headlines.map(([title, part, pattern, ...peers]) => {
    const line = results[part]?.lines.find(({ what }) => pattern.test(what));
    if (!line) throw new Error(`The results of ${part} have no line that matches ${pattern}.`);
    const own = cellOf(line, "hosted" in line.samples ? "hosted" : "Skein");
    const measured = results[part]?.conditions.version;
    const what = measured === version ? title : `${title} (${measured})`;
    return [what, own, peers.map((peer) => `${peer} ${cellOf(line, peer)}`).join(", ")];
  });
  return withSection(readme, "speed", tableOf(["median", `Skein ${version}`, "others"], rows));
}

export function cellOf({ samples, unit }: Measured, column: string): string {
  const rounds = samples[column];
  if (!rounds) return "–";
  return `${figure(median(rounds))}${/^[a-z]/i.test(unit) ? " " : ""}${unit}`;
}

function tableOf(head: readonly string[], rows: readonly string[][]): string {
  const alignments = head.map((_, at) => (at === 0 ? "---" : "---:"));
  return [head, alignments, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Replaces the text between `<!-- name:begin -->` and `<!-- name:end -->`, which must exist. */
function withSection(text: string, name: string, section: string): string {
  const [begin, end] = [`<!-- ${name}:begin -->`, `<!-- ${name}:end -->`];
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  if (from < 0 || to < from) throw new Error(`The document has no markers for ${name}.`);
  return `${text.slice(0, from)}${begin}\n\n${section}\n\n${text.slice(to)}`;
}
