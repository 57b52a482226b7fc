// Builds the command of `--bash LINE`. Its checks are part of the script, so they apply to every value and to the real
// environment, on workers of every version. The script uses only features of bash 3.2, which macOS ships.

import { withEpilogue, wrapLine } from "../../protocol/wrapped-line.ts";
import { usageError } from "../text/errors.ts";
import { scanLine, type Syntax } from "./bash-syntax.ts";
import {
  exportedFunctions,
  exportedVariables,
  functionRemedy,
  sourcesFile,
  variableRemedy,
} from "./exported-names.ts";
import { required, unknownPlaceholders } from "./line-checks.ts";

// If the line succeeded although the last member failed, the pipeline was a condition or was negated. 141 is SIGPIPE.
const epilogue = [
  '{ _skein=("$?" "${PIPESTATUS[@]}"); set +evx; trap - ERR DEBUG; } 2>/dev/null',
  'if ((_skein[0] || _skein[${#_skein[@]}-1])); then exit "${_skein[0]}"; fi',
  'for _code in "${_skein[@]}"; do if ((_code && _code != 141)); then echo "skein: A member of the last pipeline failed. Exit codes:" "${_skein[@]:1}" >&2; exit "$_code"; fi; done',
].join("; ");

const valueRemedy = "Pass such values to a program after --, which uses no shell.";

export function bashCommand(
  line: string,
  known: readonly string[],
  exported: NodeJS.ProcessEnv,
): [string, ...string[]] {
  const [unknown] = unknownPlaceholders(line, known);
  if (unknown !== undefined)
    throw usageError(`--bash: ${unknown} names no input or column.`, unknownHint(unknown));
  const script = withVariables(line, known);
  const functions = sourcesFile(line) ? [] : exportedFunctions(line, exported);
  const checks = [
    valueCheck(script, known),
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
  return wrapLine("bash", withStatusCheck(script), { known, checks });
}

/** PIPESTATUS does not leave a subshell, so one that ends the line needs its own check. */
function withStatusCheck(script: string): string {
  const code = scanLine(script, []).only("command");
  const end = code.search(/\)(?:[ \t]*[\d&]?[<>]+&?[ \t]*[^\s;&|()]+)*[\s;\0]*$/);
  let start = end;
  for (let depth = 1; depth > 0 && start > 0;) {
    start--;
    depth += Number(code[start] === ")") - Number(code[start] === "(");
  }
  const isSubshell =
    end > 0 && code[start] === "(" && /(?:^|[;&\n]|\btime)\s*$/.test(code.slice(0, start));
  const inner = isSubshell
    ? withEpilogue(script.slice(0, end), epilogue) + script.slice(end)
    : script;
  return withEpilogue(inner, epilogue);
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

/** Bash expands a subscript wherever it evaluates arithmetic. The [ may also come from another value, or from the line. */
function valueCheck(script: string, known: readonly string[]): string {
  const values = known.map((_, i) => `$_${i + 1}`);
  const all = values.join("");
  const substitutes = `(${all} == *'$('* || ${all} == *'\`'*)`;
  const combined = /\w\[[^\]]*\$/.test(script) ? substitutes : `${all} == *'['* && ${substitutes}`;
  const unsafe = [...values.map((value) => `${value} == *'['*['$\`']*`), combined];
  return required(
    `[[ ! (${unsafe.join(" || ")}) ]]`,
    `A value has $ or a backtick that could follow [, which bash could run as code. ${valueRemedy}`,
  );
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
