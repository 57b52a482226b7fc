// Distinguishes the placeholders of `skein map` from the braces of other languages, without reading the inputs.
//
// A name or a number in braces is a placeholder, and must be filled in or refused. The few exceptions here are the forms
// that people do not write as placeholders. For any other literal text, there is --literal.

import { shellWord } from "../../text/shell/command-line.ts";
import { listed } from "../../text/format.ts";
import { usageError } from "../text/errors.ts";

const marks = /\{([^{}]*)\}/g;
/** A name or a number, such as {r1.}, {Sample ID}, {Price (EUR)} or Snakemake's {output[0]}. */
const named = /^[\p{L}\p{N}_]+(?:[ .-][\p{L}\p{N}_]+)*(?: ?\([^()]*\)|\[\d+\])?[./]*$/u;
/** {}, {#}, their parts, and the other spellings of GNU parallel, including those of --plus. */
const unnamed = /^(?:\+?[./]*|-\d+[./]*|0[#%]|\d*=.*=|\d*(?:[#%/]|:-)[^\s,]*|\d*(?::\d+){1,2})$/s;
const awkStatement =
  /^(?:printf?|next|nextfile|exit|getline|break|continue|return|delete \w+)(?![\w./-])/;
/** What precedes the braces in ${name}, $hash{name}, \p{L}, \emph{word}, curl's %{name} and git's HEAD^{tree}. */
const otherSyntax = /(?:\$\w*|\\(?:[pPNux]|[a-z]{3,})|%|\w\^)$/;
/** What precedes the count in [0-9]{3}, (ab){2} and \d{3}. */
const repeated = /(?:[\])]|\\[dsw])$/i;
const shownMax = 12;

/** The text between each pair of braces, once. */
export function marksIn(words: readonly string[]): string[] {
  return [...new Set(bracesIn(words).map(({ mark }) => mark))];
}

/** The marks that must stand for an input, a column or {out}. */
export function placeholdersIn(words: readonly string[]): string[] {
  const found = bracesIn(words).filter(
    ({ mark, before, isDoubled }) =>
      !isDoubled &&
      (unnamed.test(mark) || (named.test(mark) && !awkStatement.test(mark))) &&
      !otherSyntax.test(before) &&
      !isRepetition(mark, before),
  );
  return [...new Set(found.map(({ mark }) => mark))];
}

/** The placeholders that ask for a column by its name. */
export function namedIn(words: readonly string[]): string[] {
  return placeholdersIn(words).filter((mark) => !/^(?:\d*|#|out)$/.test(withoutPart(mark)));
}

/** Refuses the braces that name a column, and are also a shell's variable or a repetition in a regular expression. */
export function checkUnambiguous(words: readonly string[], known: readonly string[]): void {
  for (const { mark, before } of bracesIn(words).filter((one) => known.includes(one.mark))) {
    if (isRepetition(mark, before)) {
      throw usageError(
        `{${mark}} could be column ${mark} or a repetition in a regular expression.`,
        `For a repetition, write {${mark},${mark}}. For the column, use its name, or write ""{${mark}} with --bash.`,
      );
    }
    if (/(?<![\\$])\$$/.test(before) && /^(?:#|\w+(?:\/\.)?)$/.test(mark)) {
      throw usageError(
        `\${${mark}} could be a shell's variable, or a dollar sign and the placeholder {${mark}}.`,
        `For the variable, omit the braces. For a dollar sign, write "\\\${${mark}}" with --bash.`,
      );
    }
  }
}

/** The shell splits an unquoted {Sample ID} into two arguments. */
export function checkNotSplit(words: readonly string[]): void {
  const whole = marksIn(words);
  const split = placeholdersIn([words.join(" ")]).find((mark) => !whole.includes(mark));
  if (split === undefined) return;
  throw usageError(`Your shell has split {${split}} at its spaces.`, `Quote it: '{${split}}'.`);
}

/** The column of a mark such as {name/.}. */
export function withoutPart(mark: string): string {
  return mark.replace(/(?:\/\.|\/\/|\/|\.)$/, "");
}

/** Finds the column with this name, or else the only one that differs from it in letter case. */
export function columnNamed(columns: readonly string[], name: string): string | undefined {
  if (columns.includes(name)) return name;
  const folded = (text: string) => text.normalize().toLowerCase();
  const [only, second] = columns.filter((column) => folded(column) === folded(name));
  return second === undefined ? only : undefined;
}

export function noColumn(mark: string, columns: readonly string[]) {
  return usageError(
    `{${mark}} names no input or column.`,
    `${remedyFor(mark, columns)} ${literalHint(mark)}`,
  );
}

export function literalHint(mark: string): string {
  return `If it is meant as text, add --literal ${shellWord(`{${mark}}`)}.`;
}

function remedyFor(mark: string, columns: readonly string[]): string {
  if (mark === "%")
    return "There are no slot numbers. Use {#} for a unique number, or --needs gpu=1 for a GPU.";
  if (mark === "out") return "It requires --out, --cache or --send.";
  if (mark.endsWith("=")) return "Perl expressions are not supported. Use bash: v={}; ${v%.gz}.";
  const shown = columns.filter((name) => !name.startsWith("{")).map((name) => JSON.stringify(name));
  if (shown.length === 0)
    return "Use {} for the input. Columns come from --rows, split by --separator, or from --grid.";
  if (shown.length > 1) return `The columns are ${listed(shown, shownMax)}.`;
  return `The only column is ${shown.join()}. If spaces separate the columns, add --separator whitespace.`;
}

function bracesIn(words: readonly string[]) {
  return words.flatMap((word) =>
    [...word.matchAll(marks)].map(({ 1: mark = "", index }) => ({
      mark,
      before: word.slice(0, index),
      // Templates have {{name}}.
      isDoubled: word[index - 1] === "{" && word[index + mark.length + 2] === "}",
    })),
  );
}

function isRepetition(mark: string, before: string): boolean {
  return /^\d+$/.test(mark) && repeated.test(before);
}
