// Finds the submitter's exported variables and functions that a line uses. Their values are never sent.

import { commandStart, expanding, literalPattern, scanLine } from "./bash-syntax.ts";

/** What a line of --bash is checked against. */
export interface Submitter {
  readonly exported: NodeJS.ProcessEnv;
  /** The names of --env. */
  readonly passed?: readonly string[];
  readonly isHere?: boolean;
  /** The local scripts that the line runs, or reads with `source`. */
  readonly scripts?: readonly Script[];
  /** Those that these scripts run or read in turn. */
  readonly nested?: readonly Script[];
}

export interface Script {
  readonly name: string;
  readonly text: string;
  readonly isShell: boolean;
}

/** A shell sets these itself. */
const ofShell = /^(?:_|PWD|OLDPWD|SHLVL|IFS)$/;
const innerShell = "\\b(?:(?:ba)?sh\\s+(?:-\\w+\\s+)*-\\w*c|eval|trap)\\s+";
/** How awk, Perl, Ruby, Julia, jq, Python, R and JavaScript read a variable. */
const lookups =
  /(?:\bENV(?:IRON)?\[|\$ENV[{.]|environ(?:\[|\.get\()|getenv\(|\benv[.[]|\bprintenv\s+)[\\"']*(\w+)/g;

/** Bash reads these without naming them, as do `sort` and `date`. */
const implicit = ["LC_ALL", "LC_COLLATE", "TZ"];
/** They describe a login, not the work. A script that mentions one can usually do without it. */
const ofSession = /^(?:PS\d|DISPLAY|COLORTERM|COLUMNS|LINES|TMPDIR|(?:SSH|XDG|LS)_\w+)$/;
/** A file such as .bashrc sets up an environment, and does not depend on one. */
const isProfile = /(?:^|\/)\.[^/]+$/;

/** Maps each exported variable that the command needs, and that --env does not pass, to the subject of a message. */
export function neededVariables(
  line: string,
  known: readonly string[],
  { exported, passed = [], isHere = false, scripts = [], nested = [] }: Submitter,
): Map<string, string> {
  const isExported = (name: string) => Object.hasOwn(exported, name) && !passed.includes(name);
  const isInherited = (name: string) => isExported(name) && !passesOn(line, name);
  const sourced = sourcesFile(line) ? scripts.filter(({ isShell }) => isShell) : [];
  const isSourced = (name: string, user?: Script) =>
    sourced.some((script) => script !== user && assigns(`${script.text}\n`, name));
  const isFromCaller = (name: string, user: Script) =>
    nested.includes(user) &&
    [...scripts, ...nested].some((caller) => caller !== user && provides(caller, name));
  const needed = new Map<string, string>();
  for (const name of isHere ? implicit.filter(isInherited) : [])
    needed.set(name, "Programs may use");
  for (const script of [...scripts, ...nested].filter(({ name }) => !isProfile.test(name))) {
    const isWanted = (name: string) =>
      isInherited(name) &&
      !ofSession.test(name) &&
      !isSourced(name, script) &&
      !isFromCaller(name, script);
    const { text, isShell } = script;
    const names = isShell ? usedVariables(text, [], isWanted) : readVariables(text, isWanted);
    for (const name of names) needed.set(name, `${script.name} uses`);
  }
  for (const name of usedVariables(line, known, (one) => isExported(one) && !isSourced(one)))
    needed.set(name, "The line uses");
  return needed;
}

/** Lists the wanted variables that a line uses before it has set them. */
export function usedVariables(
  line: string,
  known: readonly string[],
  isWanted: (name: string) => boolean,
): string[] {
  const text = known.reduce((rest, mark) => rest.replaceAll(`{${mark}}`, "0"), line);
  const { only } = scanLine(text, []);
  // An inner shell also expands what is in single quotes.
  const expanded = new RegExp(innerShell).test(text) ? text : only(...expanding);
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
  ].filter(
    ({ name, index }) => isVariable(name) && isWanted(name) && !assigns(text.slice(0, index), name),
  );
  const read = readVariables(text, (name) => isWanted(name) && !hasAssignment(text, name));
  return [...new Set([...uses.map(({ name }) => name), ...read])];
}

export function readVariables(code: string, isWanted: (name: string) => boolean): string[] {
  const names = [...code.matchAll(lookups)].map(([, name = ""]) => name);
  return names.filter((name) => isVariable(name) && isWanted(name));
}

function isVariable(name: string): boolean {
  return /^[A-Za-z_]/.test(name) && !ofShell.test(name);
}

function hasAssignment(line: string, name: string): boolean {
  return new RegExp(`(?<![\\w-])${name}=`).test(line);
}

/** Whether the programs of the line see its assignment. A plain one reaches only a file that the line sources. */
function passesOn(line: string, name: string): boolean {
  const { outline } = scanLine(line, []);
  const exports = new RegExp(`\\b(?:export|declare\\s+-x)\\s[^;&|\\n]*\\b${name}\\b|\\bset\\s+-a`);
  const assignments = [...outline.matchAll(new RegExp(`(?<![\\w-])${name}=`, "g"))];
  // One that is not in the outline is quoted, and so belongs to an inner shell.
  if (assignments.length === 0) return hasAssignment(line, name);
  if (exports.test(outline) || sourcesFile(line)) return true;
  return assignments.some(({ index }) => prefixesCommand.test(outline.slice(index)));
}

/** Whether the files that a script runs or sources may get the variable from it. */
export function provides({ text, isShell }: Script, name: string): boolean {
  if (!isShell || !text.includes(name)) return false;
  const code = text.replace(/^\s*#.*/gm, "");
  return passesOn(code, name) || (sourcesFile(code) && assigns(`${code}\n`, name));
}

const prefixesCommand = /^(?:\w+=[^\s;&|(]*[ \t]+)+(?!\w+=|\d*[<>])[^\s;&|#)]/;

/** Whether the line has set the variable before it uses it. */
function assigns(before: string, name: string): boolean {
  const assignment = `(?:${commandStart}|\\b(?:export|local|declare|readonly)\\s+)(?:\\w+=\\S*\\s+)*${name}=[^;&\\n]*(?:[;&\\n]|${innerShell}')`;
  const setting = `${assignment}|\\b(?:for\\s+|(?:read|unset)\\s(?:[^;&|\\n<]*\\s)?)${name}\\b`;
  let outline: string | undefined;
  // Matches may overlap, because one ends with the separator at which the next begins.
  return [...before.matchAll(new RegExp(`(?=${setting})[^]`, "g"))].some(({ index }) =>
    isCertain((outline ??= scanLine(before, []).outline), before.indexOf(name, index)),
  );
}

const blockWords =
  /(?<=^|[;&|(\n]|\b(?:then|else|do)\s)\s*(if|case|do|fi|esac|done|else|elif|\})(?![\w=./-])|(?<=^|[\s;&|()])(\{)\s|;;/g;

/** Whether the command at this position has run whenever the end of the outline is reached. */
function isCertain(outline: string, at: number): boolean {
  const rest = outline.slice(at);
  const isChained = /(?:&&|\|\|)[^;&|\n{(]*$/.test(
    outline.slice(0, at).replace(/(?<=&&|\|\|)\s+/g, " "),
  );
  if (isChained && /;|(?<!&&\s*)\n/.test(rest)) return false;
  const isDeclared = /\b(?:export|local|declare|readonly)\s[^;&|\n]*$/.test(outline.slice(0, at));
  if (!isDeclared && prefixesCommand.test(rest) && /[;&|\n]/.test(rest)) return false;
  // A closing parenthesis without a partner ends a subshell, unless it ends a pattern of a case.
  if (!/\bcase\b/.test(rest) && rest.split(")").length > rest.split("(").length) return false;
  let depth = 0;
  for (const [all, keyword, brace] of rest.matchAll(blockWords)) {
    const word = keyword ?? brace ?? all;
    if (/^(?:if|case|do|\{)$/.test(word)) depth++;
    else if (depth === 0) return false;
    else if (/^(?:fi|esac|done|\})$/.test(word)) depth--;
  }
  return true;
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
