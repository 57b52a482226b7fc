// Builds the command of `--bash LINE`. Its checks are part of the script, so they apply to every value and to the real
// environment, on workers of every version. The script uses only features of bash 3.2, which macOS ships.

import { wrapLine } from "../../protocol/wrapped-line.ts";
import { usageError } from "../text/errors.ts";
import { scanLine, type Syntax } from "./bash-syntax.ts";
import {
  exportedFunctions,
  exportedVariables,
  functionRemedy,
  sourcesFile,
  variableRemedy,
} from "./exported-names.ts";
import { withPipelineCheck } from "./last-pipeline.ts";
import { required, unknownPlaceholders } from "./line-checks.ts";

const valueRemedy = "Pass such values to a program after --, which uses no shell.";

/** `known` lists the placeholders. It is empty for `skein run`, which leaves all braces to bash. */
export function bashCommand(
  line: string,
  known: readonly string[],
  exported: NodeJS.ProcessEnv,
): [string, ...string[]] {
  if (known.length > 0) checkPlaceholders(line, known);
  const script = withVariables(line, known);
  const functions = sourcesFile(line) ? [] : exportedFunctions(line, exported);
  const checks = [
    ...(known.length > 0 ? valueChecks(script, known) : []),
    // An exported function may contain a placeholder.
    ...(/\bexport\s+-f\b/.test(line) ? known.map((_, i) => `export _${i + 1}`) : []),
    ...exportedVariables(line, known, exported).map((name) =>
      required(
        `[ "\${${name}+y}" ]`,
        `The line uses $${name}, which the submitter has exported but the command lacks. ${variableRemedy(name)}`,
      ),
    ),
    ...functions.map((name) =>
      required(
        `declare -F ${name} >/dev/null`,
        `The line calls the exported function ${name}. ${functionRemedy}`,
      ),
    ),
  ];
  return wrapLine("bash", withPipelineCheck(script), { known, checks });
}

function checkPlaceholders(line: string, known: readonly string[]): void {
  const [unknown] = unknownPlaceholders(line, known);
  if (unknown !== undefined)
    throw usageError(`--bash: ${unknown} names no input or column.`, unknownHint(unknown));
  const [, variable] = /\$\{?(PARALLEL_(?:SEQ|JOBSLOT))\b/.exec(line) ?? [];
  if (variable !== undefined)
    throw usageError(
      `--bash: only GNU parallel sets $${variable}.`,
      variable === "PARALLEL_SEQ" ? "Use {#}." : unknownHint("{%}"),
    );
}

function unknownHint(placeholder: string): string {
  if (placeholder === "{%}")
    return "There are no slot numbers. Use {#} for a unique number, or --needs gpu=1 for a GPU.";
  if (placeholder === "{out}") return "It requires --out, --cache or --send.";
  if (placeholder.endsWith("=}"))
    return "Perl expressions are not supported. Use bash: v={}; echo ${v%.gz}";
  return "Columns come from --rows, split by --separator, or from --grid. If the braces are meant literally, quote them.";
}

function withVariables(line: string, known: readonly string[]): string {
  const { syntax, isOpen, only } = scanLine(line, known);
  const code = only("command").replace(/./gs, (char, at: number) =>
    syntax[at] === "comment" ? " " : char,
  );
  // The epilogue would become part of the line.
  if (isOpen || /(?:\|&?|&&)\s*$/.test(code))
    throw usageError(
      "--bash: the line is incomplete.",
      "Close its quotes, parentheses and here-documents, and do not end it with |, && or a backslash.",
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

/** Bash expands the file name after >& twice, and so it does the value in `declare -a name=VALUE`. */
const expandsTwice =
  />&\s*(?![\d-]+(?:[\s"'`]|$))(?:"[^"]*|[^\s;&|)]*)[$`]|\b(?:declare|typeset|local|readonly|export)\s+-\w*[aA][^;&|\n(]*\$/;

/** Bash expands a subscript wherever it evaluates arithmetic. The [ may also come from another value, or from the line. */
function valueChecks(script: string, known: readonly string[]): string[] {
  const values = known.map((_, i) => `$_${i + 1}`);
  const all = values.join("");
  const substitutes = `(${all} == *'$('* || ${all} == *'\`'*)`;
  const hasSubscript = /(?:\w|=\([^)]*)\[[^\]]*\$/.test(script);
  const combined = hasSubscript ? substitutes : `${all} == *'['* && ${substitutes}`;
  const unsafe = [...values.map((value) => `${value} == *'['*['$\`']*`), combined];
  const ofSubscripts = required(
    `[[ ! (${unsafe.join(" || ")}) ]]`,
    `A value has $ or a backtick that could follow [, which bash could run as code. ${valueRemedy}`,
  );
  const ofExpansions = required(
    `[[ ${all} != *['$\`<>']* ]]`,
    `A value has $, <, > or a backtick, which bash could run as code after >& or declare -a. Write &> instead of >&. ${valueRemedy}`,
  );
  return expandsTwice.test(script) ? [ofSubscripts, ofExpansions] : [ofSubscripts];
}

/** Refuses a value before it is submitted. */
export function checkBashValue(mark: string, value: string, input: number): void {
  const bracket = value.indexOf("[");
  if (bracket < 0 || !/[$`]/.test(value.slice(bracket))) return;
  throw usageError(
    `--bash: for input ${input}, {${mark}} has $ or a backtick after [, which bash could run as code.`,
    valueRemedy,
  );
}
