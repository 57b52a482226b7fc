// Decides what to do about names in braces that are not columns of the rows. They may be mistyped placeholders, or the
// syntax of another language, as in `awk '{print}'`. Only those that cannot have been intended are refused.

import { listed } from "../../protocol/text.ts";
import { usageError } from "../text/errors.ts";

const shownMax = 12;
/** A statement of awk, such as {print} or {n--}, or a range of bash, such as {a..z}. */
const code = /^(?:print|printf|next|nextfile|exit|getline|break|continue)(?: |$)|--$|\.\.\w/;
/** jq's objects, Python's format strings and JavaScript's destructuring look exactly like placeholders. */
const otherBraces = /\b(?:[jy]q|gojq|jaq)\b|(?<![\w$.-])f["']|\.format\(|\b(?:const|let|import) \{/;

interface Braces {
  readonly known: readonly string[];
  readonly unknown: readonly string[];
  readonly columns: readonly string[];
}

/** Throws if a placeholder is mistyped. Returns notices about the doubtful ones. */
export function checkColumns(typed: readonly string[], braces: Braces): string[] {
  const { known, unknown, columns } = braces;
  checkQuoted(typed, columns);
  const names = unknown.filter((mark) => /^[\p{L}\p{N}_][\p{L}\p{N}_ .-]*[./]*$/u.test(mark));
  if (names.length === 0) return [];
  for (const mark of names) {
    if (!typed.some((word) => mayBePlaceholder(mark, word)) || mayBeCode(mark, typed)) continue;
    const [, name = "", part = ""] = /^(.*?)([./]*)$/.exec(mark) ?? [];
    const meant = columns.find((column) => isNear(name, column));
    if (meant !== undefined) {
      throw usageError(
        `The rows have no column "${name}". Did you mean {${meant}${part}}?`,
        `If {${mark}} is meant literally, pass that text with --env or in a file.`,
      );
    }
    // An Illumina sample sheet begins with [Header], and has its real columns further down.
    const hasTitle = /^\[.+\]$/.test(columns[0] ?? "");
    if (known.length === 0 && mark !== "out" && hasTitle) throw noColumn(mark, columns);
  }
  const left = names.map((mark) => `{${mark}}`).join(", ");
  return [`${left} is left unchanged: the rows have no column of that name.`];
}

export function mayBeCode(mark: string, typed: readonly string[]): boolean {
  return code.test(mark) || typed.some((word) => otherBraces.test(word));
}

/** The shell splits an unquoted {Sample ID} into two arguments. */
function checkQuoted(typed: readonly string[], columns: readonly string[]): void {
  const line = typed.join(" ");
  const split = columns.find(
    (name) => line.includes(`{${name}}`) && !typed.some((word) => word.includes(`{${name}}`)),
  );
  if (split === undefined) return;
  throw usageError(`Your shell has split {${split}} at its spaces.`, `Quote it: '{${split}}'.`);
}

export function noColumn(mark: string, columns: readonly string[]) {
  const shown = columns.filter((name) => !name.startsWith("{")).map((name) => `"${name}"`);
  return usageError(
    `The inputs have no column for {${mark}}.`,
    shown.length === 0
      ? "Use {} for the input. Only --rows and --grid have named columns."
      : `The columns are ${listed(shown, shownMax)}. The first row of a table must contain their names.`,
  );
}

/** Rules out ${name}, %{name}, @{name}, #{name}, {{name}}, git's HEAD^{tree}, Perl's $hash{name} and ->{name}, and TeX's \macro{name}. */
function mayBePlaceholder(mark: string, word: string): boolean {
  const before = word.split(`{${mark}}`).slice(0, -1);
  return before.some((text) => !/(?:[$\\]\w*|[%@#{]|\w\^|->)$/.test(text));
}

/** Short names often differ by one character, such as x and y, so they must be equal but for case and punctuation. */
function isNear(name: string, column: string): boolean {
  const [a = "", b = ""] = [name, column].map((text) =>
    text
      .normalize()
      .toLowerCase()
      .replace(/[^\p{L}\p{N}]/gu, ""),
  );
  if (!/\p{L}/u.test(a) || column.startsWith("{")) return false;
  return a === b || (Math.max(a.length, b.length) >= 4 && isOneEditApart(a, b));
}

function isOneEditApart(first: string, second: string): boolean {
  let same = 0;
  while (same < first.length && first[same] === second[same]) same++;
  const [a, b] = [first.slice(same), second.slice(same)];
  const isSwap = a[0] === b[1] && a[1] === b[0] && a.slice(2) === b.slice(2);
  return isSwap || a.slice(1) === b.slice(1) || a.slice(1) === b || a === b.slice(1);
}
