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

export const guaranteesPage = "docs/guarantees.md";
/** The manual cites no tests, so this page repeats the title of each of its guarantees and known faults. */
export const guaranteeTestsPage = "docs/internals/guarantee-tests.md";

const faultsSection = /^## Known faults\n(?:(?!## ).*\n?)*/m;
const faultItem = /^- .*(?:\n .*)*/gm;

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

export const checkFaultTests: Rule = (sources) => {
  const byPath = new Map(sources.map((source) => [source.path, source]));
  const known = faultsIn(sources, guaranteesPage);
  const tested = faultsIn(sources, guaranteeTestsPage);
  const missingFrom = (others: readonly Fault[], page: string) => (fault: Fault) =>
    fault.title !== undefined && others.some(({ title }) => title === fault.title)
      ? []
      : faultFinding(fault, `has no entry with the same bold title in ${page}`);
  return [
    ...known.flatMap(missingFrom(tested, guaranteeTestsPage)),
    ...tested.flatMap(missingFrom(known, guaranteesPage)),
    ...tested.flatMap((fault) => {
      const tests = namedTestsIn(fault.text);
      const problems =
        tests.length === 0
          ? ["names no test"]
          : tests.flatMap((test) => problemWithFailing(test, byPath.get(test.file)) ?? []);
      return problems.map((problem) => faultFinding(fault, problem));
    }),
  ];
};

interface Fault {
  readonly path: string;
  readonly line: number;
  readonly title: string | undefined;
  readonly text: string;
}

function faultsIn(sources: readonly Source[], path: string): readonly Fault[] {
  const page = textAt(sources, path);
  const section = faultsSection.exec(page);
  if (!section) throw new Error(`${path} has no section "Known faults"`);
  return [...section[0].matchAll(faultItem)].map(({ 0: text, index }) => ({
    path,
    line: lineAt(page, section.index + index),
    title: /^- \*\*(.+?)\*\*/.exec(text)?.[1],
    text,
  }));
}

function faultFinding({ path, line }: Fault, problem: string): Finding {
  return {
    path,
    line,
    rule: "known fault's test",
    what: `The fault ${problem}.`,
    remedy: `list it in both pages, and name its \`test.fails\` in ${guaranteeTestsPage}, as \`FILE\` "part of its title".`,
  };
}

function problemWithFailing(test: NamedTest, source: Source | undefined): string | undefined {
  const problem = problemWith(test, source);
  if (problem || !source) return problem;
  const { code } = source;
  const isMarked = code.some(
    ({ text }, i) => text === "fails" && code[i + 2]?.text.includes(test.title),
  );
  return isMarked ? undefined : `names "${test.title}", which is not marked as failing`;
}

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
