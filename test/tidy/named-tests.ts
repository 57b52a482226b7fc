// Checks the tests that documents name, in the form `FILE` "part of its title". More titles may follow after commas.

import { rulesPage } from "./citations.ts";
import { lineAt, textAt, type Finding, type Rule, type Source } from "./source.ts";

export interface NamedTest {
  readonly file: string;
  readonly title: string;
}

/** Scenarios, mutants and the journal's conformance cases are tests too, although other files run them. */
const testFile =
  /\.test\.ts$|^test\/scenarios\/.+\.txt$|^test\/.+mutants\.ts$|^src\/journal\/conformance\.ts$/;

/** A rule is an item of a list, with its indented lines. */
const ruleItem = /^- \*\*([A-Z]+\d+)\*\*.*(?:\n .*)*/gm;

export const checkRuleTests: Rule = (sources) => {
  const page = textAt(sources, rulesPage);
  const byPath = new Map(sources.map((source) => [source.path, source]));
  return [...page.matchAll(ruleItem)].flatMap(({ 0: item, 1: number, index }) => {
    const tests = namedTestsIn(item);
    const problems =
      tests.length === 0
        ? ["names no test"]
        : tests.flatMap((test) => problemWith(test, byPath.get(test.file)) ?? []);
    return problems.map((problem): Finding => ({
      path: rulesPage,
      line: lineAt(page, index),
      rule: "rule's test",
      what: `${number} ${problem}.`,
      remedy: 'name the test that proves it, as `FILE` "part of its title".',
    }));
  });
};

export function namedTestsIn(text: string): readonly NamedTest[] {
  const unwrapped = text.replaceAll(/\n */g, " ");
  return [...unwrapped.matchAll(/`(\S+)` "([^"]+(?:", "[^"]+)*)"/g)].flatMap(
    ([, file = "", titles = ""]) =>
      testFile.test(file) ? titles.split('", "').map((title) => ({ file, title })) : [],
  );
}

/** Returns undefined if the title is in exactly one string of the file, or in one comment of a scenario. */
export function problemWith(
  { file, title }: NamedTest,
  source: Source | undefined,
): string | undefined {
  if (!source) return `names ${file}, which does not exist`;
  const candidates = file.endsWith(".txt")
    ? source.text.split("\n").filter((line) => line.startsWith("# "))
    : source.code.flatMap(({ kind, text }) =>
        kind === "string" || kind === "template" ? text : [],
      );
  const { length } = candidates.filter((text) => text.includes(title));
  return length === 1 ? undefined : `names "${title}", which occurs ${length} times in ${file}`;
}
