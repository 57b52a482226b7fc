// Recovers the user's command line from the wrapped command that strict-bash.ts builds. Stored commands of 0.11.0 and
// earlier may run `sh`, and have checks inserted after their pipelines.

import { shellWord } from "./command-line.ts";

export const lineEnd = "\n\nexit # skein-line: ";
const evaluation = /^eval "\$\{BASH_EXECUTION_STRING: -\d+\}"; /;
const oldChecksEnd = "; : skein-line\n";
const insertions = /(?:; | && )\{ _skein=\("\$\?".*?"\$_skein"\) && :; \} (?:3>&2 )?2>\/dev\/null/g;
const assignments = /^(?:_1=\$1(?: _\d+=[^\s;]+)*; )?set --; /;
const variables = /'"\$_\d+"\$?'|(?<![^\\]\\)"\$_\d+"|\$_\d+(?:""(?=\w))?|\$\{_\d+-\}/g;

/** Removes the checks, because they differ between releases, and a map can be resumed after an upgrade. */
export function withoutChecks(argv: readonly string[]): readonly string[] {
  if (argv[0] !== "bash" || lineOf(argv) === undefined) return argv;
  return argv.map((word, i) => (i === 2 ? scriptIn(word) : word));
}

function scriptIn(whole: string): string {
  const script = whole.replace(assignments, "");
  if (evaluation.test(script)) return script.replace(evaluation, "").split(lineEnd)[0] ?? "";
  return (script.split(oldChecksEnd).at(-1) ?? "").replace(insertions, "");
}

/** Returns the user's line for display, with its placeholders or their quoted values. Undefined for any other command. */
export function lineOf(argv: readonly string[], { isFilled = false } = {}): string | undefined {
  const [shell, flag, whole = "", name, ...values] = argv;
  const isShell = (shell === "sh" || shell === "bash") && flag === "-c" && name === shell;
  if (!isShell || !assignments.test(whole)) return undefined;
  const script = scriptIn(whole);
  return script.replace(variables, (variable, at: number) => {
    const value = values[Number(variable.replace(/\D/g, "")) - 1];
    if (value === undefined) return variable;
    if (!isFilled && /^\{[^{}]*\}$/.test(value)) return value;
    return quotedValue(value, variable, script.slice(0, at), script.slice(at + variable.length));
  });
}

/** The way in which the variable is written shows which quotes surround it. */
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
  return (whole.includes(lineEnd) || whole.includes(oldChecksEnd)) && lineOf(argv) !== undefined;
}
