// Checks that every code block in the README and the manual is fenced and names its language.

import { proseOf } from "./documents.ts";
import { isManual } from "./manual.ts";
import { lineAt, type Rule } from "./source.ts";

const fenced = /^( *)(```|~~~)(.*)[^]*?^\1\2 *$/gm;

export const checkCodeBlocks: Rule = (sources) =>
  sources
    .filter(({ path }) => isManual(path))
    .flatMap(({ path, text }) =>
      [...unnamedFences(text), ...indentedBlocks(text)].map((line) => ({
        path,
        line,
        rule: "code block",
        what: "this code block names no language.",
        remedy: "put it in a fence that begins with ```ts, ```sh, ```text or the like.",
      })),
    );

function unnamedFences(text: string): readonly number[] {
  return [...text.matchAll(fenced)]
    .filter(([, , , language]) => language?.trim() === "")
    .map(({ index }) => lineAt(text, index));
}

/** Markdown reads a paragraph as code if it is indented by four spaces more than the list item that contains it. */
function indentedBlocks(text: string): readonly number[] {
  const lines = proseOf(text).split("\n");
  const found: number[] = [];
  let margins = [0];
  for (const [at, line] of lines.entries()) {
    const indent = line.search(/\S/);
    if (indent < 0) continue;
    margins = margins.filter((margin) => margin <= indent);
    const marker = /^ *([-*]|\d+\.) /.exec(line);
    if (indent >= Math.max(...margins) + 4) {
      if (!lines[at - 1]?.trim()) found.push(at + 1);
    } else if (marker) margins.push(marker[0].length);
  }
  return found;
}
