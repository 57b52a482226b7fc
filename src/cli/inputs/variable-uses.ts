// Reads where a shell's text uses, sets and exports a variable. An assignment counts only if it is certain to have run.

import { commandStart, expanding, innerShell, scanLine } from "./bash-syntax.ts";

/** A shell sets these itself. */
const ofShell = /^(?:_|PWD|OLDPWD|SHLVL|IFS)$/;
/** How awk, Perl, Ruby, Julia, jq, Python, R and JavaScript read a variable. */
const lookups =
  /(?:\bENV(?:IRON)?\[|\$ENV[{.]|environ(?:\[|\.get\()|getenv\(|\benv[.[]|\bprintenv\s+)[\\"']*(\w+)/g;

/** Lists the wanted variables that a line uses before it has set them. */
export function usedVariables(
  line: string,
  known: readonly string[],
  isWanted: (name: string) => boolean,
): string[] {
  const text = withoutPlaceholders(line, known);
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
  const read = readVariables(
    text,
    (name, at) => isWanted(name) && !passes(text.slice(0, at), name),
  );
  return [...new Set([...uses.map(({ name }) => name), ...read])];
}

export function withoutPlaceholders(line: string, known: readonly string[]): string {
  return known.reduce((rest, mark) => rest.replaceAll(`{${mark}}`, "0"), line);
}

/** Lists the wanted variables that the code of another language looks up. */
export function readVariables(
  code: string,
  isWanted: (name: string, at: number) => boolean,
): string[] {
  return [...code.matchAll(lookups)].flatMap(({ 1: name = "", index }) =>
    isVariable(name) && isWanted(name, index) ? [name] : [],
  );
}

function isVariable(name: string): boolean {
  return /^[A-Za-z_]/.test(name) && !ofShell.test(name);
}

const prefixesCommand = /^(?:\w+=[^\s;&|(]*[ \t]+)+(?!\w+=|\d*[<>])[^\s;&|#)]/;

/** Whether the line has set the variable before it uses it. */
export function assigns(before: string, name: string): boolean {
  const assignment = `(?:${commandStart}|\\b(?:export|local|declare|readonly)\\s+(?:-\\w+\\s+)*)(?:\\w+=\\S*\\s+)*${name}=[^;&\\n]*(?:[;&\\n]|${innerShell}')`;
  const setting = `${assignment}|\\b(?:for\\s+|(?:read|unset)\\s(?:[^;&|\\n<]*\\s)?)${name}\\b`;
  let outline: string | undefined;
  // Matches may overlap, because one ends with the separator at which the next begins.
  return [...before.matchAll(new RegExp(`(?=${setting})[^]`, "g"))].some(({ index }) =>
    isCertain((outline ??= scanLine(before, []).outline), before.indexOf(name, index)),
  );
}

const exportingAll = /\bset\s+(?:-\w*a|-o\s+allexport)[^]*?(?=\bset\s+\+(?:\w*a|o\s+allexport)|$)/g;

/** Whether the line has marked the variable for export, with or without a value. */
export function marksForExport(before: string, name: string): boolean {
  const { outline } = scanLine(before, []);
  const naming = new RegExp(`\\b(?:export|declare\\s+-x)\\s(?:[^;&|\\n]*\\s)?${name}(?!\\w)`, "g");
  const spans = [...outline.matchAll(exportingAll)].filter(([span]) => assigns(span, name));
  return [...outline.matchAll(naming), ...spans].some(({ index }) => isCertain(outline, index));
}

/** Whether a program that starts at the end of `before` gets a value from the line. */
export function passes(before: string, name: string): boolean {
  if (!before.includes(name)) return false;
  const { outline } = scanLine(before, []);
  const start = lastCommandAt(outline);
  const assignments = [...before.slice(start).matchAll(new RegExp(`(?<![\\w-])${name}=`, "g"))];
  // One that is not in the outline is quoted, and so belongs to an inner shell.
  const isPrefixed = assignments
    .map(({ index }) => outline.slice(start + index))
    .some((rest) => !rest.startsWith(name) || /\s/.test(rest));
  return isPrefixed || (assigns(before, name) && marksForExport(before, name));
}

export function lastCommandAt(outline: string): number {
  return Math.max(...[";", "&", "|", "(", "\n"].map((end) => outline.lastIndexOf(end))) + 1;
}

const blockWords =
  /(?<=^|[;&|(){\n]|\b(?:then|else|do)\s)\s*(if|case|do|fi|esac|done|else|elif|\})(?![\w=./-])|(?<=^|[\s;&|()])(\{)(?=\s)|;;|[()]/g;

/** Whether the command at this position has run whenever the end of the outline is reached. */
function isCertain(outline: string, at: number): boolean {
  const rest = outline.slice(at);
  const isChained = /(?:&&|\|\|)[^;&|\n{(]*$/.test(
    outline.slice(0, at).replace(/(?<=&&|\|\|)\s+/g, " "),
  );
  if (isChained && /;|(?<!&&\s*)\n/.test(rest)) return false;
  const isDeclared = /\b(?:export|local|declare|readonly)\s[^;&|\n]*$/.test(outline.slice(0, at));
  if (!isDeclared && prefixesCommand.test(rest) && /[;&|\n]/.test(rest)) return false;
  const open: string[] = [];
  for (const [all, keyword, brace] of rest.matchAll(blockWords)) {
    const word = keyword ?? brace ?? all;
    if (/^(?:if|case|do|[{(])$/.test(word)) open.push(word);
    else if (open.length === 0) return false;
    // Directly in a case, a parenthesis ends a pattern.
    else if (word === ")" ? open.at(-1) === "(" : /^(?:fi|esac|done|\})$/.test(word)) open.pop();
  }
  return true;
}
