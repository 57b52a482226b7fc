// Every rule number and every file that a text cites can be found in the repository.

import { isCode, isTest, lineAt, textAt, type Finding, type Rule, type Source } from "./source.ts";

export const rulesPage = "docs/internals/rules.md";
const definition = /^- \*\*([A-Z]+\d+)\b/gm;
/** PM2 is a process manager. */
const ruleNumber = /(?<![\w%\\#=+-])(?!PM2\b)[A-Z]{1,2}[1-9]\d?(?![\w=+]|[.:]\d)/g;

export const checkRuleNumbers: Rule = (sources) => {
  const page = textAt(sources, rulesPage);
  const findings: Finding[] = [];
  const defined = new Set<string>();
  for (const { 1: number = "", index } of page.matchAll(definition)) {
    const place = { path: rulesPage, line: lineAt(page, index), rule: "rule number" };
    const what = `${number} is defined twice.`;
    if (defined.has(number)) findings.push({ ...place, what, remedy: "take a new number." });
    defined.add(number);
  }
  for (const { path, line, name } of citations(sources, ruleNumber)) {
    if (defined.has(name)) continue;
    const what = `${rulesPage} does not define ${name}.`;
    findings.push({ path, line, rule: "rule number", what, remedy: "state the rule in words." });
  }
  return findings;
};

/** Matches the name of a document, a section sign, or the number of an issue of this project. */
const documentName = /(?<![\w*/.:-])[\w./-]*\w\.md\b|§ ?\d+|\b[Ii]ssue #?\d{1,2}\b/g;

export const checkCitedDocuments: Rule = (sources) =>
  citations(sources, documentName).flatMap(({ path, line, name }) => {
    const ending = `/${name.replace(/^(\.\.?\/)+/, "")}`;
    if (sources.some((source) => `/${source.path}`.endsWith(ending))) return [];
    const what = `“${name}” is not in the repository.`;
    return [{ path, line, rule: "reference", what, remedy: "state the fact in place." }];
  });

function citations(sources: readonly Source[], pattern: RegExp) {
  return sources.flatMap((source) =>
    passagesOf(source).flatMap(({ text, line }) =>
      [...text.matchAll(pattern)].map((match) => ({
        path: source.path,
        line: line + lineAt(text, match.index) - 1,
        name: match[0],
      })),
    ),
  );
}

/** Returns the parts of a file that are written for readers: a document's text, comments, and test titles. */
function passagesOf(source: Source): readonly { readonly text: string; readonly line: number }[] {
  if (source.path.endsWith(".md")) return [{ text: source.text, line: 1 }];
  if (!isCode(source.path)) return [];
  const code = isTest(source.path) ? source.code : [];
  // A title follows `test(`, or `)(` as in `test.skipIf(…)(`.
  const titles = code.filter(
    ({ kind }, at) =>
      (kind === "string" || kind === "template") &&
      /^(it|test|describe|\))\($/.test(`${code[at - 2]?.text}${code[at - 1]?.text}`),
  );
  return [...source.comments, ...titles];
}
