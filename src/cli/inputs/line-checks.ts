// Detects where a line would give another result than in bash with GNU parallel.

import { shellWord } from "../../protocol/command-line.ts";
import { commandStart, scanLine } from "./bash-syntax.ts";
import {
  exportedFunctions,
  exportedVariables,
  functionRemedy,
  variableRemedy,
} from "./exported-names.ts";

/** A command that fails the task unless the condition holds on the worker. */
export function required(condition: string, message: string): string {
  return `if ! ${condition}; then echo ${shellWord(`skein: ${message}`)} >&2; exit 2; fi`;
}

/** Each probe prints nothing but "y" in a shell that has the operator. */
const operators: readonly (readonly [name: string, use: RegExp, probe: string])[] = [
  ["&>", /&>/, "echo n &>/dev/null; echo y"],
  ["|&", /\|&/, ": |& echo y"],
  ["<<<", /<<</, "echo y <<<n"],
  ["<(...)", /[<>]\(/, ": <(:); echo y"],
  ["[[", new RegExp(`${commandStart}\\[\\[\\s`), "[[ y ]] && echo y"],
  ["((", new RegExp(`(?<!\\$)${commandStart}\\(\\(\\0`), "((1)) && echo y"],
  ["+=", new RegExp(`${commandStart}\\w+\\+=`), "a=; a+=y; echo $a"],
  ["$'...'", /(?<!\$)\$'/, "echo $'y'"],
];

/** Only the worker knows which shell its `sh` is. */
export function dialectChecks(line: string, known: readonly string[]): string[] {
  const code = scanLine(line, known).only("command");
  return operators
    .filter(([, use]) => use.test(code))
    .map(([name, , probe]) =>
      required(
        `[ "$(exec 2>/dev/null; eval ${shellWord(probe)})" = y ]`,
        `The line uses ${name}, which sh on this worker would misread. Use --bash instead of --shell.`,
      ),
    );
}

/** The spellings of GNU parallel, including those of --plus. */
const ofParallel = /^(?:-?\d+[./]*|%|##|0[#%]|\d*=.*=|\d*\+?[./]+|\d*(?:[#%/]|:-?)[^,]+)$/s;

/** Finds the unquoted placeholders that name nothing. Brace expansions, groups and ${x} are not placeholders. */
export function unknownPlaceholders(line: string, known: readonly string[]): string[] {
  const { syntax } = scanLine(line, known);
  const found = [...line.matchAll(/(?<![$@^%])\{(\d*=.*?=|[^{}\s]+)\}/gs)].filter(
    ({ 0: all, 1: mark = "", index }) => {
      if (known.includes(mark) || !["command", "arithmetic"].includes(syntax[index] ?? ""))
        return false;
      // A repetition in [[ … =~ … ]].
      if (/=~\s+\S+$/.test(line.slice(0, index))) return false;
      const isDescriptor = /[<>]/.test(line.charAt(index + all.length));
      return (
        ofParallel.test(mark) || (/^[\p{L}_][\p{L}\p{N}_-]*[./]*$/u.test(mark) && !isDescriptor)
      );
    },
  );
  return [...new Set(found.map(([all]) => all))];
}

/** A quoted {2} may be a repetition in a regular expression, so only one that begins a word counts. */
export function unknownNotices(
  typed: readonly string[] | string,
  known: readonly string[],
  told: readonly string[],
): string[] {
  const text = typeof typed === "string" ? typed : typed.join(" ");
  const anywhere = [...text.matchAll(/(?<=^|[\s"'=/_:,-])\{([1-9]\d*[./]*|%|\d*=.*?=)\}/g)]
    .filter(([, mark = ""]) => !known.includes(mark))
    .map(([all]) => all);
  const unquoted = typeof typed === "string" ? unknownPlaceholders(typed, known) : [];
  const left = [...new Set([...unquoted, ...anywhere])].filter(
    (one) => !told.some((notice) => notice.includes(one)),
  );
  return left.length > 0
    ? [`${left.join(", ")} is left unchanged: it names no input or column.`]
    : [];
}

/** Workers have their own. */
const usualVariables = /^(?:PATH|HOME|USER|LOGNAME|SHELL|LANG|TMPDIR|HOSTNAME|SKEIN_\w+)$/;

interface ShellUse {
  readonly exported: NodeJS.ProcessEnv;
  readonly sent: Readonly<Record<string, string>> | undefined;
  /** Whether results are cached or resumed. */
  readonly isReused: boolean;
}

export function shellNotices(line: string, { exported, sent = {}, isReused }: ShellUse): string[] {
  const code = scanLine(line, []).only("command");
  const hidesFailure = isReused && /(?<![|>])\|(?!\|)/.test(code) && !code.includes("pipefail");
  return [
    ...(hidesFailure
      ? [
          "With --shell, a pipeline succeeds if its last command does, so incomplete output may be reused. Use --bash, which checks every member of the last pipeline.",
        ]
      : []),
    ...exportedVariables(line, [], exported)
      .filter((name) => !(name in sent) && !usualVariables.test(name))
      .map(
        (name) =>
          `The line uses $${name}, which is exported here but is not sent. ${variableRemedy(name)}`,
      ),
    ...exportedFunctions(line, exported).map(
      (name) => `The line calls the exported function ${name}. ${functionRemedy}`,
    ),
  ];
}
