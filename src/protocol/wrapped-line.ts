// The layout of the command that `--shell` and `--bash` store, and the way back to the user's line.

import { shellWord } from "./command-line.ts";

const checksEnd = "; : skein-line\n";
const insertions = /(?:; | && )\{ _skein=\("\$\?".*?"\$_skein"\) && :; \} (?:3>&2 )?2>\/dev\/null/g;
const assignments = /^(?:_1=\$1(?: _\d+=[^\s;]+)*; )?set --; /;
const variables = /'"\$_\d+"\$?'|(?<![^\\]\\)"\$_\d+"|\$_\d+(?:""(?=\w))?|\$\{_\d+-\}/g;

interface Wrapping {
  /** The placeholders, whose values the script finds in $_1, $_2 and so on. */
  readonly known: readonly string[];
  /** Commands that run before the script is parsed. */
  readonly checks: readonly string[];
}

/** Cache keys and `--resume` depend on every byte of the result. */
export function wrapLine(
  shell: "sh" | "bash",
  script: string,
  { known, checks }: Wrapping,
): [string, ...string[]] {
  // Unlike $1, a variable survives functions, `set` and `shift`. A worker would replace the {10} in ${10}.
  const values = known.map((_, i) => `_${i + 1}=${i < 9 ? `$${i + 1}` : `\${${i + 1}-}`}`);
  const before = checks.length > 0 ? checks.join("; ") + checksEnd : "";
  const saved = values.length > 0 ? `${values.join(" ")}; ` : "";
  const whole = `${saved}set --; ${before}${script}`;
  return [shell, "-c", whole, shell, ...known.map((mark) => `{${mark}}`)];
}

/**
 * Returns text to insert after a pipeline, which `lineOf` omits. The commands find $? and PIPESTATUS in the array _skein.
 * They preserve $?, do not trigger `set -e`, and do not appear in the trace of `set -x`.
 *
 * @param isChained whether && or || follows, in which case the commands run only after a success
 * @param usesStderr makes the line's stderr available as descriptor 3
 */
export function insertion(commands: string, { isChained = false, usesStderr = false }): string {
  const saved = '_skein=("$?" "${PIPESTATUS[@]}")';
  const restored = '((!_skein)) || (exit "$_skein") && :';
  const group = `{ ${saved}; ${commands}; ${restored}; } ${usesStderr ? "3>&2 " : ""}2>/dev/null`;
  return `${isChained ? " && " : "; "}${group}`;
}

/** The checks of a line of --bash depend on what the submitter has exported, which may differ in the next terminal. */
export function withoutChecks(argv: readonly string[]): readonly string[] {
  if (argv[0] !== "bash" || lineOf(argv) === undefined) return argv;
  return argv.map((word, i) => (i === 2 ? scriptIn(word) : word));
}

function scriptIn(whole: string): string {
  return whole.replace(assignments, "").split(checksEnd).at(-1) ?? "";
}

/** Returns the user's line for display, with its placeholders or their quoted values. Undefined for any other command. */
export function lineOf(argv: readonly string[], { isFilled = false } = {}): string | undefined {
  const [shell, flag, whole = "", name, ...values] = argv;
  const isShell = (shell === "sh" || shell === "bash") && flag === "-c" && name === shell;
  if (!isShell || !assignments.test(whole)) return undefined;
  const script = scriptIn(whole).replace(insertions, "");
  return script.replace(variables, (variable, at: number) => {
    const value = values[Number(variable.replace(/\D/g, "")) - 1];
    if (value === undefined) return variable;
    if (!isFilled && /^\{[^{}]*\}$/.test(value)) return value;
    return quotedValue(value, variable, script.slice(0, at), script.slice(at + variable.length));
  });
}

/** The spelling of the variable tells which quotes surround it. */
function quotedValue(value: string, variable: string, before: string, after: string): string {
  const word = shellWord(value);
  const isPlain = word === value;
  const isEscaped = word.startsWith("$");
  const extendsName = /\$[a-z]\w*$/i.test(before);
  if (variable.startsWith('"')) {
    // Without quotes, even a plain value could become a descriptor, an assignment or a part of an expansion.
    const isSyntax =
      extendsName || /(?:~|\{[^\s}]*)$/.test(before) || /^[<>]/.test(after) || value.includes("=");
    return isPlain && isSyntax ? `'${value}'` : word;
  }
  if (variable.startsWith("'")) {
    if (isPlain) return value;
    if (variable.endsWith("$'")) return `'${word}$'`;
    return isEscaped ? `'${word}'` : word.slice(1, -1);
  }
  return isEscaped || extendsName ? `"${word}"` : value.replace(/["$`\\]/g, "\\$&");
}

/** Whether the wrapper does more than pass values. */
export function hasChecks(argv: readonly string[]): boolean {
  const [, , whole = ""] = argv;
  return whole.includes(checksEnd) && lineOf(argv) !== undefined;
}
