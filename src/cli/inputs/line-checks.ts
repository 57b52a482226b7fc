// Detects where a line would give another result than in bash with GNU parallel.

import { shellWord } from "../../protocol/command-line.ts";
import { commandStart, expanding, scanLine } from "./bash-syntax.ts";

/** A command that fails the task unless the condition holds on the worker. */
export function required(condition: string, message: string): string {
  return `if ! ${condition}; then ${complaint(message)}; exit 2; fi`;
}

export function complaint(message: string): string {
  return `echo ${shellWord(`skein: ${message}`)} >&2`;
}

/** The probe prints nothing but "y" in a shell that has the operator. */
type Operator = readonly [name: string, use: RegExp, probe: string];

const operators: readonly Operator[] = [
  ["&>", /&>/, "echo n &>/dev/null; echo y"],
  ["|&", /\|&/, ": |& echo y"],
  ["<<<", /<<</, "echo y <<<n"],
  ["<(...)", /[<>]\(/, ": <(:); echo y"],
  ["[[", new RegExp(`${commandStart}\\[\\[\\s`), "[[ y ]] && echo y"],
  ["((", new RegExp(`(?<!\\$)${commandStart}\\(\\(\\0`), "((1)) && echo y"],
  [
    "==",
    new RegExp(`${commandStart}(?:\\[|test)\\s[^;&\\]\\n]*[^=]\\s==\\s`),
    "[ y == y ] && echo y",
  ],
  ["+=", new RegExp(`${commandStart}\\w+\\+=`), "a=; a+=y; echo $a"],
  ["$'...'", /(?<!\$)\$'/, "echo $'y'"],
];

/** Only the worker knows which shell its `sh` is. A portable line asks that itself, and guards its operators. */
export function dialectChecks(line: string, known: readonly string[]): string[] {
  const { only } = scanLine(line, known);
  if (/\$\{?BASH_VERSION\b/.test(only(...expanding))) return [];
  return bashOperators(only("command")).map(([name, , probe]) =>
    required(
      `[ "$(exec 2>/dev/null; eval ${shellWord(probe)})" = y ]`,
      `The line uses ${name}, which sh on this worker would misread. Use --bash instead of --shell.`,
    ),
  );
}

/** `code` is the unquoted part of a line. */
export function bashOperators(code: string): Operator[] {
  return operators.filter(([, use]) => use.test(code));
}

/** A column, or a name of Snakemake such as {input.reads} or {output[0]}. */
const named = /^[\p{L}_](?:\.?[\p{L}\p{N}_-])*(?:\[\d+\]|[./]*)$/u;

/** The spellings of GNU parallel, including those of --plus. */
const ofParallel = /^(?:-?\d+[./]*|%|##|0[#%]|\d*=.*=|\d*\+?[./]+|\d*(?:[#%/]|:-?)[^,]+)$/s;

/** A quoted {2} may be a repetition in a regular expression, so only one that begins a word counts. */
export const quotedPlaceholders =
  /(?<=^|[\s"'=/_:,-])\{(-?[1-9]\d*[./]*|%|##|\+?[./]+|\d*=.*?=)\}/g;

/**
 * Finds the placeholders that name nothing. Brace expansions, groups and ${x} are not placeholders. In double quotes
 * and here-documents, only the spellings of GNU parallel count, and in single quotes none.
 */
export function unknownPlaceholders(line: string, known: readonly string[]): string[] {
  const { syntax } = scanLine(line, known);
  const found = [...line.matchAll(/(?<![$^%])\{(\d*=.*?=|[^{}\s]+)\}/gs)].filter(
    ({ 0: all, 1: mark = "", index }) => {
      if (known.includes(mark) || !["command", "arithmetic"].includes(syntax[index] ?? ""))
        return false;
      // A repetition in [[ … =~ … ]], or a revision such as HEAD@{2}.
      if (/=~\s+\S+$|\bgit\s.*@$/.test(line.slice(0, index))) return false;
      const isDescriptor = /[<>]/.test(line.charAt(index + all.length));
      return ofParallel.test(mark) || (named.test(mark) && !isDescriptor);
    },
  );
  const quoted = [...line.matchAll(quotedPlaceholders)].filter(
    ({ 1: mark = "", index }) =>
      !known.includes(mark) && ["double", "parameter", "document"].includes(syntax[index] ?? ""),
  );
  return [...new Set([...found, ...quoted].map(([all]) => all))];
}
