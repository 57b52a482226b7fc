// Refuses the values that bash could run as code. A value is an argument of the script, so that happens only where bash
// reads the result of an expansion again. Values may get there through variables, so any expansion counts.

import { shellWord } from "../../text/shell/command-line.ts";
import { usageError } from "../text/errors.ts";
import { expanding, scanLine } from "./bash-syntax.ts";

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

/** A command that fails the task unless the condition holds on the worker. */
function required(condition: string, message: string): string {
  return `if ! ${condition}; then echo ${shellWord(`skein: ${message}`)} >&2; exit 2; fi`;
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

const quotedText = /\\.|'[^']*'|"(?:\\.|[^"\\])*"/.source;
const openQuote = /'[^']*|"(?:\\.|[^"\\])*/.source;
const ofBuiltin = `\\b(?:eval|trap)\\s(?:${quotedText}|[^;&|\\n'"\\\\])*`;
const ofShell = `${shell} +-\\w*c\\w* +(?:-- +)?(?:${quotedText}|[^;&|\\s'"\\\\])*`;
const endsInScript = new RegExp(`(?:${ofBuiltin}|${ofShell})(?:${openQuote})?$`, "s");

/** Finds the placeholders that a line hands to `eval`, to `trap` or to another shell. */
export function nestedPlaceholders(line: string, known: readonly string[]): string[] {
  return [...line.matchAll(/\{([^{}]*)\}/g)].flatMap(({ 1: mark = "", index }) =>
    known.includes(mark) && endsInScript.test(line.slice(0, index)) ? [mark] : [],
  );
}

/** Refuses a value that would change the script in which its placeholder stands. */
export function checkNestedValue(mark: string, value: string, input: number): void {
  if (!/[\s|&;<>()$`\\"'*?[]|^[#~]|\{.*(?:,|\.\.).*\}/.test(value)) return;
  const shown = shellWord(value.length > 60 ? `${value.slice(0, 60)}…` : value);
  throw usageError(
    `For input ${input}, {${mark}} is ${shown}, which an inner sh -c, eval or trap would read as part of its script.`,
    `Begin the line with \`export value={${mark}};\`, and use "$value" in the script, in single quotes.`,
  );
}

/** Refuses a placeholder in the script of `-- sh -c`. A script that is only a placeholder is meant to be run. */
export function checkShellScripts(argv: readonly string[], known: readonly string[]): void {
  for (const script of shellScripts(argv)) {
    const mark = known.map((one) => `{${one}}`).find((one) => script.includes(one));
    if (mark === undefined || script === mark) continue;
    throw usageError(
      `${mark} cannot be used inside the script of a shell's -c, which would run its value as code.`,
      `Use --bash ${shellWord(script)}, which passes values safely. Or write "$1" in the script, and append: sh ${mark}`,
    );
  }
}

/** The operands of -c, also for a shell behind a program such as `env` or `timeout`. */
export function shellScripts(argv: readonly string[]): string[] {
  return argv.flatMap((word, at) => {
    if (!/(?:^|[/\\])(?:a|r?ba|da|m?k|z|t?c|fi|ya)?sh(?:\.exe)?$/.test(word)) return [];
    const rest = argv.slice(at + 1);
    const takesValue = /^(?:[-+]\w*[oO]|--(?:rcfile|init-file))$/;
    const first = rest.findIndex(
      (one, i) => !/^[-+]/.test(one) && !takesValue.test(rest[i - 1] ?? ""),
    );
    const isScript =
      first > 0 && rest.slice(0, first).some((one) => /^-(?:\w*c|-command$)/.test(one));
    return isScript ? rest.slice(first, first + 1) : [];
  });
}
