// Finds where shell code uses, sets and exports a variable. An assignment counts only if it is certain to have run.

import { commandStart, expanding, innerShell, scanLine } from "./bash-syntax.ts";

/** Shell code with its outline, so that a part of it needs no second scan. */
export interface Code {
  readonly text: string;
  readonly outline: string;
}

export interface VariableUse {
  readonly name: string;
  readonly at: number;
  /** Whether another program reads it from its environment. */
  readonly isLookup: boolean;
}

const shellManaged = /^(?:_|PWD|OLDPWD|SHLVL|IFS)$/;
/** How awk, Perl, Ruby, Julia, jq, Python, R and JavaScript read a variable. */
const lookups =
  /(?:\bENV(?:IRON)?\[|\$ENV[{.]|environ(?:\[|\.get\()|getenv\(|\benv[.[]|\bprintenv\s+)[\\"']*(\w+)/g;

/** Lists the wanted variables that a line uses before it has set them. */
export function usedVariables(
  line: string,
  known: readonly string[],
  isWanted: (name: string) => boolean,
): string[] {
  const { code, uses } = scanUses(withoutPlaceholders(line, known));
  const unset = uses.filter((use) => isWanted(use.name) && !isProvided(upTo(code, use.at), use));
  return [...new Set(unset.map(({ name }) => name))];
}

export function withoutPlaceholders(line: string, known: readonly string[]): string {
  return known.reduce((rest, mark) => rest.replaceAll(`{${mark}}`, "0"), line);
}

export function scanUses(text: string): { code: Code; uses: VariableUse[] } {
  const { only, outline } = scanLine(text, []);
  // An inner shell also expands what is in single quotes.
  const expanded = new RegExp(innerShell).test(text) ? text : only(...expanding);
  // In `let`, numeric comparisons and subscripts, a variable needs no $.
  const numeric = [
    ...expanded.matchAll(
      /\blet\s[^;&|\n]*|\[\[[^\]]*\s-(?:eq|ne|[lg][te])\s[^\]]*|(?<=\w)\[[^\]]*/g,
    ),
  ];
  const expansions = [
    ...[
      ...expanded.matchAll(/\$(?:\{[#!]?)?(\w+)/g),
      ...expanded.matchAll(/\[ (?:! )?-v (\w+)/g),
      ...only("arithmetic").matchAll(/(\w+)\b(?!\s*=[^=])/g),
    ].map(({ 1: name = "", index }) => ({ name, at: index, isLookup: false })),
    ...numeric.flatMap(({ 0: all, index }) =>
      all.split(/\W+/).map((name) => ({ name, at: index, isLookup: false })),
    ),
  ];
  return {
    code: { text, outline },
    uses: [...expansions.filter(isOfVariable), ...lookupsIn(text)],
  };
}

export function lookupsIn(text: string): VariableUse[] {
  return [...text.matchAll(lookups)]
    .map(({ 1: name = "", index }) => ({ name, at: index, isLookup: true }))
    .filter(isOfVariable);
}

function isOfVariable({ name }: VariableUse): boolean {
  return /^[A-Za-z_]/.test(name) && !shellManaged.test(name);
}

export function upTo({ text, outline }: Code, end: number): Code {
  return { text: text.slice(0, end), outline: outline.slice(0, end) };
}

export function lastCommandStart(outline: string): number {
  return Math.max(...[";", "&", "|", "(", "\n"].map((end) => outline.lastIndexOf(end))) + 1;
}

export function isProvided(before: Code, { name, isLookup }: VariableUse): boolean {
  return isLookup ? reachesChild(before, name) : assigns(before, name);
}

/** Whether the shell has set the variable by the end of this code. */
export function assigns(before: Code, name: string): boolean {
  const declaration = "\\b(?:export|local|declare|readonly)\\s+(?:-\\w+\\s+)*";
  const assignment = `(?<=(?:${commandStart}|${declaration})(?:\\w+=\\S*\\s+)*${name})=[^;&\\n]*(?=[;&\\n]|${innerShell}')`;
  const operand = `(?<=\\b(?:for\\s+|(?:read|unset)\\s(?:[^;&|\\n<]*\\s)?)${name})\\b`;
  return [...before.text.matchAll(new RegExp(`${name}(?=${assignment}|${operand})`, "g"))].some(
    ({ index }) => isCode(before, name, index) && isCertain(before.outline, index),
  );
}

const exportingAll = /\bset\s+(?:-\w*a|-o\s+allexport)[^]*?(?=\bset\s+\+(?:\w*a|o\s+allexport)|$)/g;

/** Whether the shell has marked the variable for export by the end of this code, with or without a value. */
export function marksForExport({ outline }: Code, name: string): boolean {
  const naming = `\\b(?:export|declare\\s+-x)\\s(?:[^;&|\\n]*\\s)?${name}(?!\\w)`;
  const spans = [...outline.matchAll(exportingAll)].filter(([span]) =>
    assigns({ text: span, outline: span }, name),
  );
  return [...outline.matchAll(new RegExp(naming, "g")), ...spans].some(({ index }) =>
    isCertain(outline, index),
  );
}

/** Whether a program that starts at the end of this code gets a value from it. */
export function reachesChild(before: Code, name: string): boolean {
  const { text, outline } = before;
  if (!text.includes(name)) return false;
  const start = lastCommandStart(outline);
  const isPrefixed = [...text.slice(start).matchAll(new RegExp(`(?<![\\w-])${name}=`, "g"))]
    .map(({ index }) => start + index)
    .filter((at) => isCode(before, name, at))
    .some((at) =>
      // The program of `X=$(program)` runs before the assignment.
      outline.startsWith(name, at)
        ? /\s/.test(outline.slice(at))
        : reachesChild(innerCode(text, at), name),
    );
  return isPrefixed || (assigns(before, name) && marksForExport(before, name));
}

/** Returns the code of the inner shell or substitution that contains this position, as far as the text goes. */
function innerCode(text: string, at: number): Code {
  const opening = new RegExp(`^[^]*(?:${innerShell}["']?|\\$\\(|\`)`).exec(text.slice(0, at));
  const inner = opening ? text.slice(opening[0].length) : "";
  return { text: inner, outline: scanLine(inner, []).outline };
}

/** A comment or a string sets nothing. The code of an inner shell or a substitution counts until it ends. */
function isCode({ text, outline }: Code, name: string, at: number): boolean {
  if (outline.startsWith(name, at)) return true;
  const opening = text.slice(lastCommandStart(outline.slice(0, at)), at);
  // The outline masks arithmetic too.
  if (outline[at] === "x" && /\(\([^)]*$/.test(opening)) return true;
  return /^x*$/.test(outline.slice(at)) && new RegExp(`${innerShell}|\\$\\(|\``).test(opening);
}

/** Lists the positions at which a sourced file may end: each `return` outside a function, and its end. */
export function exitsOf({ outline }: Code): number[] {
  const exits = [outline.length];
  const braces: boolean[] = [];
  const words = /(\(\s*\)\s*|\bfunction\s+\S+\s+)?\{(?=\s)|(?<=[\s;])\}|(?<![^\s;&|])return\b/g;
  for (const { 0: word, 1: head, index } of outline.matchAll(words)) {
    if (word === "}") braces.pop();
    else if (word !== "return") braces.push(head !== undefined);
    else if (!braces.includes(true)) exits.push(index);
  }
  return exits;
}

const prefixesCommand = /^(?:\w+=[^\s;&|(]*[ \t]+)+(?!\w+=|\d*[<>])[^\s;&|#)]/;
/** Matches from within a command that a pipe or an & follows. */
const runsInSubshell = /^[^;&|\n]*(?:\|(?!\|)|(?<![<>])&(?![&>]))/;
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
  if (runsInSubshell.test(rest)) return false;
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
