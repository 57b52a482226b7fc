// Reads and writes the lists of recorded counts in this folder.

import { readFileSync, writeFileSync } from "node:fs";

/** The number of calls by name. */
export type Counts = Map<string, number>;

/** `why` lists what has grown. With UPDATE_COUNTS=1, this first rewrites the list, with `totals` as its heading. */
export function compareWithList(
  list: string,
  counts: Counts,
  totals: readonly string[],
): { recorded: Counts; why: string } {
  const file = new URL(list, import.meta.url);
  if (process.env["UPDATE_COUNTS"]) writeFileSync(file, textOf(counts, totals));
  const recorded = parse(readFileSync(file, "utf8"));
  const news = [...counts]
    .filter(([name, calls]) => calls > (recorded.get(name) ?? 0))
    .map(([name, calls]) => `  ${name}: ${calls} calls, ${recorded.get(name) ?? "none"} recorded`);
  const why = `New since ${list}:\n${news.join("\n")}\nSkip that work, or record it with UPDATE_COUNTS=1 and give the reason in the commit`;
  return { recorded, why };
}

export function sumOf(counts: Counts): number {
  return [...counts.values()].reduce((sum, calls) => sum + calls, 0);
}

function textOf(counts: Counts, totals: readonly string[]): string {
  const lines = [...counts].map(([name, calls]) => `${name}\t${calls}`).sort();
  return [...totals.map((total) => `# ${total}`), ...lines, ""].join("\n");
}

function parse(text: string): Counts {
  return new Map(
    Array.from(text.matchAll(/^(.+)\t(\d+)$/gm), ([, name = "", calls]) => [name, Number(calls)]),
  );
}
