// Checks the length of functions, and the form of file names.

import { functionsOf } from "./functions.ts";
import { isCode, isTest, type Finding, type Rule, type Source } from "./source.ts";

export const functionLinesMax = 70;

export const checkLengths: Rule = (sources) =>
  sources.filter(({ path }) => isCode(path) && !isTest(path)).flatMap(lengthFindings);

function lengthFindings(source: Source): readonly Finding[] {
  const findings: Finding[] = [];
  const { path } = source;
  const counts = source.text.trimEnd().split("\n").map(isCounted);
  for (const { name, from, to } of functionsOf(source.code)) {
    const length = counts.slice(from - 1, to).filter(Boolean).length;
    if (length <= functionLinesMax) continue;
    const what = `${name} has ${length} lines, ${length - functionLinesMax} too many.`;
    const remedy = "keep the decisions here and move what computes into named functions below.";
    findings.push({ path, line: from, rule: "function length", what, remedy });
  }
  return findings;
}

const caseLabel = /^\s*case .+:$/;

/** A switch that only dispatches and a union are lists, so their members do not count. Longer cases do. */
function isCounted(line: string, at: number, lines: readonly string[]): boolean {
  if (caseLabel.test(line) || /^\s*\| /.test(line)) return false;
  return !(caseLabel.test(lines[at - 1] ?? "") && /^\s*return\b.*;$/.test(line));
}

const kebab = /^[a-z0-9]+(-[a-z0-9]+)*(\.(property|test|fixture|config|d))*\.(tsx?|mjs)$/;

export const checkNames: Rule = (sources) =>
  sources
    .filter(({ path }) => isCode(path) && !kebab.test(path.slice(path.lastIndexOf("/") + 1)))
    .map(({ path }) => {
      const what = "the name is not in kebab-case.";
      return { path, line: 1, rule: "file name", what, remedy: "rename it: two-words.ts." };
    });
