// Finds the submitter's exported variables and functions that a line uses. Their values are never sent.

import { commandStart, innerShell, literalPattern, scanLine } from "./bash-syntax.ts";
import { inheritedUses, type Script } from "./script-variables.ts";
import { reachesChild, upTo } from "./variable-uses.ts";

/** What a line of --bash is checked against. */
export interface Submitter {
  readonly exported: NodeJS.ProcessEnv;
  /** The names of --env. */
  readonly passed?: readonly string[];
  readonly isHere?: boolean;
  /** The local scripts that the line runs or sources, directly or through another. */
  readonly scripts?: readonly Script[];
}

/** Bash reads these without naming them, as do `sort` and `date`. */
const implicit = ["LC_ALL", "LC_COLLATE", "TZ"];
/** They describe a login, not the work. A script that mentions one can usually do without it. */
const ofSession = /^(?:PS\d|DISPLAY|COLORTERM|COLUMNS|LINES|TMPDIR|(?:SSH|XDG|LS)_\w+)$/;
/** A file such as .bashrc sets up an environment, and does not depend on one. */
const isProfile = /(?:^|\/)\.(?:\w*shrc|\w*profile|bash_\w+)$/;

/** Maps each exported variable that the command needs, and that --env does not pass, to the subject of a message. */
export function neededVariables(
  line: string,
  known: readonly string[],
  { exported, passed = [], isHere = false, scripts = [] }: Submitter,
): Map<string, string> {
  const isExported = (name: string) => Object.hasOwn(exported, name) && !passed.includes(name);
  const needed = new Map<string, string>();
  for (const { name, script } of inheritedUses(line, known, scripts, isExported)) {
    if (needed.has(name)) continue;
    if (!script) needed.set(name, "The line uses");
    else if (!ofSession.test(name) && !isProfile.test(script.name))
      needed.set(name, `${script.name} uses`);
  }
  for (const name of isHere ? implicit.filter(isExported) : [])
    if (!needed.has(name) && !reachesAnyCommand(line, name)) needed.set(name, "Programs may use");
  return needed;
}

/** Matches where a command or a program's name may begin. Assignments alone run no program. */
const programStarts = /(?<=[;&|\n])|(?<=\s)(?!\w+=|\d*[<>])(?=[^\s;&|#)])/g;

function reachesAnyCommand(line: string, name: string): boolean {
  const code = { text: line, outline: scanLine(line, []).outline };
  // The outline masks quoted values, whose words are no programs, but also the code of an inner shell.
  const words = code.outline.includes(`${name}=`) ? code.outline : line;
  return [...words.matchAll(programStarts)].some(({ index }) =>
    reachesChild(upTo(code, index), name),
  );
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
