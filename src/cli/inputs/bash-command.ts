// Builds the command of `--bash LINE`. Its checks are part of the script, so they apply on workers of every version.

import { wrapLine } from "../../text/shell/strict-bash.ts";
import { usageError } from "../text/errors.ts";
import { expanding, scanLine, type Syntax } from "./bash-syntax.ts";
import { valueChecks } from "./bash-values.ts";

/** `known` lists the placeholders. It is empty for `skein run`, which leaves all braces to bash. */
export function bashCommand(line: string, known: readonly string[] = []): [string, ...string[]] {
  if (known.length > 0) checkInputReferences(line, known);
  const script = withVariables(line, known);
  const checks = [
    ...(known.length > 0 ? valueChecks(script, known) : []),
    // An exported function may contain a placeholder.
    ...(/\bexport\s+-f\b/.test(line) ? known.map((_, i) => `export _${i + 1}`) : []),
  ];
  return wrapLine(script, { known, checks });
}

/** Refuses $1, by which a line for xargs refers to its input, because here it would be empty. */
function checkInputReferences(line: string, known: readonly string[]): void {
  const { only } = scanLine(line, known);
  const setsArguments = /\(\s*\)|\bfunction\s|\bset\s+(?![-+]\w+(?:\s+pipefail)?\s*[;&\n])/;
  const [, number] = /\$(?:\{(?=\d[^}]))?([1-9])/.exec(only(...expanding)) ?? [];
  if (number !== undefined && !setsArguments.test(only("command")))
    throw usageError(
      `--bash: $${number} is empty, because the line has no arguments.`,
      `Use {} for the input. If a program such as awk should read it, write \\$${number}.`,
    );
}

function withVariables(line: string, known: readonly string[]): string {
  const { syntax, isOpen } = scanLine(line, known);
  // The wrapper's last command would complete a line that ends with an operator.
  const code = line.replace(/./gs, (char, at: number) => (syntax[at] === "comment" ? " " : char));
  if (isOpen || /(?<!\\)(?:\||&&)\s*$/.test(code))
    throw usageError(
      "--bash: the line is incomplete.",
      "Close its quotes, parentheses and here-documents, and do not end it with a backslash, | or &&.",
    );
  return line.replace(/\{([^{}]*)\}/g, (all, mark: string, at: number) => {
    const number = known.indexOf(mark) + 1;
    const kind = syntax[at];
    if (number === 0) return all;
    const refusal = refusalAt(kind, line.slice(0, at), line.slice(at + all.length));
    if (refusal) throw usageError(`--bash: ${all} cannot be used ${refusal[0]}.`, refusal[1]);
    if (kind === "single") return `'"$_${number}"'`;
    if (kind === "ansi") return `'"$_${number}"$'`;
    // An offset or a subscript is arithmetic, in which older versions of bash reject quotes.
    const isOffset =
      kind === "parameter" && /\$\{\w+(?:\[[^\]]*|:(?![-=+?])\S*)$/.test(line.slice(0, at));
    return kind === "command" || (kind === "parameter" && !isOffset)
      ? `"$_${number}"`
      : `\${_${number}-}`;
  });
}

function refusalAt(
  kind: Syntax | undefined,
  before: string,
  after: string,
): [where: string, hint: string] | undefined {
  if (kind === "single" || kind === "ansi" || kind === "comment") return undefined;
  if (kind === "literal")
    return ["in a quoted here-document", "Remove the quotes from its delimiter."];
  if (kind === "escaped")
    return ["directly after a backslash", "Remove the backslash, or double it."];
  if (/(?<![\\$])\$$/.test(before))
    return [
      "directly after $",
      "For the placeholder, omit or escape the $. For a variable, omit the braces.",
    ];
  const isBound =
    /\{(?:-?\w+\.\.){1,2}-?\w*$/.test(before) ||
    (/\{-?\w*$/.test(before) && /^\w*\.\./.test(after));
  return kind === "command" && isBound
    ? ["in a range of braces", "Use $(seq FIRST LAST)."]
    : undefined;
}
