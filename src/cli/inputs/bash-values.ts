// Refuses the values that bash could run as code. A value is an argument of the script, so that happens only where bash
// reads the result of an expansion again. Values may get there through variables, so any expansion counts.

import { usageError } from "../text/errors.ts";
import { expanding, scanLine } from "./bash-syntax.ts";
import { required } from "./line-checks.ts";

const remedy = "Pass such values to a program after --, which uses no shell.";

/** Refuses a value before it is submitted. */
export function checkBashValue(mark: string, value: string, input: number): void {
  const bracket = value.indexOf("[");
  if (bracket < 0 || !/[$`]/.test(value.slice(bracket))) return;
  throw usageError(
    `--bash: for input ${input}, {${mark}} has $ or a backtick after [, which bash could run as code.`,
    remedy,
  );
}

/** Returns the commands that check a task's values on the worker. They are in the variables $_1, $_2 and so on. */
export function valueChecks(script: string, known: readonly string[]): string[] {
  const values = known.map((_, i) => `$_${i + 1}`);
  const all = values.join("");
  const checks = [subscriptCheck(script, values)];
  if (expandsTwice.test(script))
    checks.push(
      required(
        `[[ ${all} != *['$\`<>']* ]]`,
        `A value has $, <, > or a backtick, which bash could run as code after >& or declare -a. Write &> instead of >&. ${remedy}`,
      ),
    );
  if (runsExpansion(script))
    checks.push(
      required(
        `[[ ${all} != *[$'$\`<>;&|\\n']* ]]`,
        `A value has one of $\`<>;&| or a line break, which could run as code in the line's eval, trap or inner shell. ${remedy}`,
      ),
    );
  return checks;
}

/** Bash expands a subscript wherever it evaluates arithmetic. The [ may also come from another value, or from the line. */
function subscriptCheck(script: string, values: readonly string[]): string {
  const all = values.join("");
  const substitutes = `(${all} == *'$('* || ${all} == *'\`'*)`;
  const hasSubscript = /(?:\w|=\([^)]*)\[[^\]]*\$/.test(script);
  const combined = hasSubscript ? substitutes : `${all} == *'['* && ${substitutes}`;
  const unsafe = [...values.map((value) => `${value} == *'['*['$\`']*`), combined];
  return required(
    `[[ ! (${unsafe.join(" || ")}) ]]`,
    `A value has $ or a backtick that could follow [, which bash could run as code. ${remedy}`,
  );
}

/** Bash expands the file name after >& twice, and so it does the value in `declare -a name=VALUE`. */
const expandsTwice =
  />&\s*(?![\d-]+(?:[\s"'`]|$))(?:"[^"]*|[^\s;&|)]*)[$`]|\b(?:declare|typeset|local|readonly|export)\s+-\w*[aA][^;&|\n(]*\$/;

const shell = /(?<![\w.-])(?:ba|da|k|z)?sh(?: +(?:-\w*o +\w+|--?\w+))*/.source;
const scriptSources = [
  /\b(?:eval|trap) [^;&|\n]*[$`]/,
  new RegExp(`${shell} +-\\w*c\\w* +(?:-- +)?[^\\s;&|]*[$\`]`),
  // A script on stdin or in a process substitution.
  new RegExp(`\\|[^;&|\\n]*${shell} *(?:$|[;&|)>\\n])`),
  new RegExp(`(?:${shell}|\\bsource|(?<!\\S)\\.) +<[<(]`),
];

/** Whether the line gives a shell a script that depends on an expansion. `sh -c '… "$1"' sh {}` does not. */
function runsExpansion(script: string): boolean {
  const { syntax } = scanLine(script, []);
  // Of quoted text, only the expansions matter. The operator of a here-document counts as literal text.
  const code = script.replace(/./gs, (char, at: number) => {
    const kind = syntax[at] ?? "command";
    if (kind === "command" || (kind === "literal" && char === "<")) return char;
    return expanding.includes(kind) && "$`".includes(char) ? char : "\0";
  });
  return scriptSources.some((source) => source.test(code));
}
