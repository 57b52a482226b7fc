/** Writes benchmark results into a marked section of a document. */
import { readFileSync, writeFileSync } from "node:fs";

/** Replaces the text between `<!-- name:begin -->` and `<!-- name:end -->`, which must exist. */
export function writeSection(document: URL, name: string, section: string): void {
  const [begin, end] = [`<!-- ${name}:begin -->`, `<!-- ${name}:end -->`];
  const text = readFileSync(document, "utf8");
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  if (from < 0 || to < from)
    throw new Error(`${document.pathname} is missing the markers for ${name}`);
  writeFileSync(document, `${text.slice(0, from)}${begin}\n\n${section}\n\n${text.slice(to)}`);
}
