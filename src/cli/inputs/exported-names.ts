// Finds the submitter's exported variables and functions that a line uses. Their values are never sent.

import { commandStart, literalPattern, scanLine } from "./bash-syntax.ts";

/** A shell sets these itself. */
const ofShell = /^(?:_|PWD|OLDPWD|SHLVL|IFS)$/;
const innerShell = "\\b(?:(?:ba)?sh\\s+(?:-\\w+\\s+)*-\\w*c|eval|trap)\\s+";
/** How awk, Perl, jq, Python, R and JavaScript read a variable. */
const lookups =
  /(?:ENVIRON\[|\$ENV[{.]|environ(?:\[|\.get\()|getenv\(|\benv\.|\bprintenv\s+)[\\"']*(\w+)/g;

export function exportedVariables(
  line: string,
  known: readonly string[],
  env: NodeJS.ProcessEnv,
): string[] {
  const text = known.reduce((rest, mark) => rest.replaceAll(`{${mark}}`, "0"), line);
  const { only } = scanLine(text, []);
  // An inner shell also expands what is in single quotes.
  const expanded = new RegExp(innerShell).test(text)
    ? text
    : only("command", "double", "parameter", "document", "arithmetic");
  // In `let`, numeric comparisons and subscripts, a variable needs no $.
  const numeric = [
    ...expanded.matchAll(
      /\blet\s[^;&|\n]*|\[\[[^\]]*\s-(?:eq|ne|[lg][te])\s[^\]]*|(?<=\w)\[[^\]]*/g,
    ),
  ];
  const uses = [
    ...[
      ...expanded.matchAll(/\$(?:\{[#!]?)?(\w+)/g),
      ...expanded.matchAll(/\[ (?:! )?-v (\w+)/g),
      ...only("arithmetic").matchAll(/(\w+)\b(?!\s*=[^=])/g),
    ].map(({ 1: name = "", index }) => ({ name, index })),
    ...numeric.flatMap(({ 0: all, index }) => all.split(/\W+/).map((name) => ({ name, index }))),
  ].filter(({ name, index }) => !assigns(text.slice(0, index), name));
  // A program also sees an assignment that prefixes its command.
  const read = [...text.matchAll(lookups)]
    .map(([, name = ""]) => name)
    .filter((name) => !new RegExp(`\\b${name}=`).test(text));
  return [...new Set([...uses.map(({ name }) => name), ...read])].filter(
    (name) => /^[A-Za-z_]/.test(name) && Object.hasOwn(env, name) && !ofShell.test(name),
  );
}

/** Whether the line has set the variable before it uses it. */
function assigns(before: string, name: string): boolean {
  const assignment = `(?:${commandStart}|\\b(?:export|local|declare|readonly)\\s+)(?:\\w+=\\S*\\s+)*${name}=[^;&\\n]*(?:[;&\\n]|${innerShell}')`;
  return new RegExp(
    `${assignment}|\\b(?:for\\s+|(?:read|unset)\\s(?:[^;&|\\n<]*\\s)?)${name}\\b`,
  ).test(before);
}

export function exportedFunctions(line: string, env: NodeJS.ProcessEnv): string[] {
  // The $( of a substitution in double quotes is masked, but a command begins after it.
  const code = scanLine(line, [])
    .only("command")
    .replace(/\0(?=\w)/g, "\0;");
  const text = new RegExp(innerShell).test(line) ? line : code;
  const names = Object.keys(env).flatMap(
    (key) => /^BASH_FUNC_([\w:.-]+)(?:%%|\(\))$/.exec(key)?.[1] ?? [],
  );
  return names.toSorted().filter((name) => {
    const word = literalPattern(name);
    const call = new RegExp(
      `(?:${commandStart}|${innerShell}["']?)(?:\\w+=\\S*\\s+)*${word}(?![\\w:.=/-])`,
    );
    const definition = new RegExp(`\\b${word}\\s*\\(\\)|\\bfunction\\s+${word}\\b`);
    // Red Hat's profile exports a wrapper of the program `which`.
    return name !== "which" && call.test(text) && !definition.test(line);
  });
}

/** A file that the line reads with `source` may define any function. */
export function sourcesFile(line: string): boolean {
  return new RegExp(`${commandStart}(?:source|\\.)\\s`).test(line);
}

export function variableRemedy(name: string): string {
  return `Pass it with --env ${name}="$${name}". If it is a secret, set it in the environment of the worker instead, and start the worker with --pass-env ${name}.`;
}

export const functionRemedy =
  "Functions are not sent. Define it in the line, or put it in a script.";
