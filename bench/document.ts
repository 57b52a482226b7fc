/** Writes results into the marked sections of a document. */
import { readFileSync, writeFileSync } from "node:fs";

const results = new URL("./results/README.md", import.meta.url);

/** Replaces a section of the page that has all results. */
export function writeSection(name: string, section: string): void {
  writeFileSync(results, withSection(readFileSync(results, "utf8"), name, section));
}

/** Replaces the text between `<!-- name:begin -->` and `<!-- name:end -->`, which must exist. */
export function withSection(text: string, name: string, section: string): string {
  const [begin, end] = [`<!-- ${name}:begin -->`, `<!-- ${name}:end -->`];
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  if (from < 0 || to < from) throw new Error(`The document has no markers for ${name}.`);
  return `${text.slice(0, from)}${begin}\n\n${section}\n\n${text.slice(to)}`;
}
