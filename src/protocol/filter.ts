// Parses, formats, and evaluates list filters: `state:failed,cancelled label.team=film !queue:night
// created>2h`.
//
//   filter  = term { space term }                    all must match; an empty filter matches everything
//   term    = [ "!" ] field ":" values               equal to any of the values
//           | [ "!" ] "label." name "=" values          the name "*" stands for any label
//           | [ "!" ] field ( ">" | "<" ) moment     later or earlier
//   values  = value { "," value }
//   value   = text without spaces, commas, or quotes, or a JSON string: "night shift, Berlin"
//   moment  = a time with a zone, a day in UTC, or a duration: created>2h means within the last two hours
//
// - Nothing is guessed. An unknown field or word is an error that lists the valid ones and the closest match.
// - "!" is the exact complement. Every item matches either `x` or `!x`, even if the field has no value.
// - Parsing is pure. The current time is passed in.

import { exactTime, midnightOf, timeAgo } from "./units/time.ts";
import { SkeinError } from "./errors.ts";
import {
  anyLabel,
  filterFields,
  labelPrefix,
  type FieldKind,
  type FilterResource,
} from "./filter-fields.ts";
import { limits } from "./limits.ts";
import { nearest } from "../text/format.ts";

export type Term = IsTerm | TimeTerm;
export interface IsTerm {
  readonly kind: "is";
  /** For example, "state" or "label.team". */
  readonly field: string;
  readonly not: boolean;
  readonly values: readonly string[];
}
export interface TimeTerm {
  readonly kind: "after" | "before";
  readonly field: string;
  readonly not: boolean;
  /** Wall clock, ms. */
  readonly at: number;
}

/** @throws SkeinError `bad_request` with the problem and how to fix it */
export function parseFilter(
  resource: FilterResource,
  filter: string | undefined,
  now: number,
): readonly Term[] {
  if (filter === undefined) return [];
  if (filter.length > limits.filterCharsMax) {
    const most = limits.filterCharsMax.toLocaleString("en-US");
    throw bad(`it has ${filter.length} characters; the limit is ${most}`, "Use a shorter filter.");
  }
  const reader = new FilterReader(filter);
  const terms: Term[] = [];
  for (reader.skipSpace(); !reader.over; reader.skipSpace()) {
    if (terms.length === limits.filterTermsMax) {
      throw bad(`it has more than ${limits.filterTermsMax} terms`, "Use a shorter filter.");
    }
    terms.push(parseTerm(resource, reader, now));
  }
  return terms;
}

function parseTerm(resource: FilterResource, reader: FilterReader, now: number): Term {
  const start = reader.at;
  const not = reader.take("!");
  const isLabel = reader.startsWith(labelPrefix);
  const field = reader.name(isLabel);
  const sign = reader.sign();
  const kind =
    kindOf(resource, field, isLabel) ?? unknownField(resource, field, reader, { start, sign });
  if (kind.kind === "time") {
    if (sign !== ">" && sign !== "<") {
      throw bad(`${field} is a time`, `Use ${field}>2h or ${field}<2026-11-21T00:00:00Z.`);
    }
    const at = momentOf(field, reader.value(), now);
    reader.endTerm();
    return { kind: sign === ">" ? "after" : "before", field, not, at };
  }
  const wanted = isLabel ? "=" : ":";
  const example = isLabel ? `${labelPrefix}team=film` : `${field}:${exampleOf(kind)}`;
  if (isLabel && field === labelPrefix) throw bad("the label name is missing", `Use ${example}.`);
  if (sign !== wanted) {
    const why = sign === "" ? "has no value" : `expects "${wanted}", not "${sign}"`;
    throw bad(`${JSON.stringify(field)} ${why}`, `Use ${example}.`);
  }
  const values = reader.values(field);
  if (kind.kind === "word") for (const value of values) checkWord(field, kind.words, value);
  return { kind: "is", field, not, values };
}

/** "label.team" is a field, but "label" alone is not. */
function kindOf(resource: FilterResource, field: string, isLabel: boolean): FieldKind | undefined {
  const fields: Readonly<Record<string, FieldKind>> = filterFields[resource];
  const name = isLabel ? "label" : field;
  return Object.hasOwn(fields, name) && (name !== "label" || isLabel) ? fields[name] : undefined;
}

function unknownField(
  resource: FilterResource,
  field: string,
  { text }: FilterReader,
  { start, sign }: { readonly start: number; readonly sign: string },
): never {
  const known = Object.keys(filterFields[resource]);
  const names = known.map((name) => (name === "label" ? `${labelPrefix}NAME` : name)).join(", ");
  if (field === "") {
    const rest = JSON.stringify(text.slice(start, start + 40));
    throw bad(`${rest} does not start with a field name`, `Valid fields: ${names}.`);
  }
  const near = nearest(field, known);
  const meant = near === "label" ? `${labelPrefix}NAME=` : near;
  const guess = meant === undefined ? "" : `Did you mean ${meant}? `;
  const quote = start > 0 && sign === "" ? "Put a value that has spaces in double quotes. " : "";
  throw bad(`unknown field ${JSON.stringify(field)}`, `${guess}${quote}Valid fields: ${names}.`);
}

function exampleOf(kind: FieldKind): string {
  return kind.kind === "word" ? (kind.words[0] ?? "") : "VALUE";
}

function checkWord(field: string, words: readonly string[], value: string): void {
  if (words.includes(value)) return;
  const near = nearest(value, words);
  const guess = near === undefined ? "" : `Did you mean ${near}? `;
  const hint = `${guess}${field} must be one of ${words.join(", ")}.`;
  throw bad(`unknown ${field} ${JSON.stringify(value)}`, hint);
}

// ── reading ──────────────────────────────────────────────────────────────────────────────

class FilterReader {
  readonly text: string;
  at = 0;

  constructor(text: string) {
    this.text = text;
  }

  get over(): boolean {
    return this.at >= this.text.length;
  }

  startsWith(text: string): boolean {
    return this.text.startsWith(text, this.at);
  }

  take(text: string): boolean {
    if (!this.startsWith(text)) return false;
    this.at += text.length;
    return true;
  }

  skipSpace(): void {
    this.#match(/\s*/y);
  }

  /** A label's name may contain colons and ends at "=". */
  name(isLabel: boolean): string {
    return this.#match(isLabel ? /[^\s=<>!"]*/y : /[^\s:=<>!",]*/y);
  }

  sign(): string {
    return this.#match(/[:=<>]?/y);
  }

  values(field: string): string[] {
    const values: string[] = [];
    do {
      if (values.length === limits.filterValuesMax) {
        throw bad(
          `${field} has more than ${limits.filterValuesMax} values`,
          "Use a shorter filter.",
        );
      }
      values.push(this.value());
    } while (this.take(","));
    this.endTerm();
    return values;
  }

  endTerm(): void {
    if (!this.over && !/\s/.test(this.text[this.at] ?? "")) throw this.#stray();
  }

  /** An empty value must be written as "". */
  value(): string {
    if (!this.startsWith('"')) {
      const bare = this.#match(/[^\s,"]+/y);
      if (bare !== "") return bare;
      throw bad("a value is missing", 'Use NAME:VALUE; for an empty value, NAME:"".');
    }
    const quoted = this.#match(/"(?:[^"\\]|\\.)*"/sy);
    try {
      const value: unknown = JSON.parse(quoted);
      if (typeof value === "string") return value;
    } catch {
      // Reported below, with a message about filters.
    }
    throw bad(
      "a quoted value is not a valid JSON string",
      'Use "…", with \\" and \\\\ for " and \\.',
    );
  }

  #stray(): SkeinError {
    const rest = JSON.stringify(this.text.slice(this.at, this.at + 20));
    return bad(
      `unexpected ${rest} after a value`,
      "Separate terms with spaces, and quote values that contain special characters.",
    );
  }

  /** Consumes and returns the match of a sticky pattern, or "" if there is none. */
  #match(pattern: RegExp): string {
    pattern.lastIndex = this.at;
    const [found = ""] = pattern.exec(this.text) ?? [];
    this.at += found.length;
    return found;
  }
}

function momentOf(field: string, value: string, now: number): number {
  const at = timeAgo(value, now) ?? exactTime(value) ?? midnightOf(value);
  if (at !== undefined) return at;
  const hint =
    "Use a duration such as 90s, 2h, 7d or 1h30m (meaning that long ago), or a time with a zone: 2026-11-21T00:00:00Z.";
  throw bad(`${field}: ${JSON.stringify(value)} is neither a duration nor a time`, hint);
}

function bad(why: string, hint: string): SkeinError {
  return new SkeinError("bad_request", `filter: ${why}.`, {
    hint,
    fields: [{ pointer: "/filter", detail: why }],
  });
}

// ── building and matching ────────────────────────────────────────────────────────────────

/** The term that matches any of these values. */
export function fieldIs(field: string, ...values: string[]): IsTerm {
  return { kind: "is", field, not: false, values };
}

/** Times are in ms. Of several values, one must match. */
export type FieldValue = string | number | readonly string[] | null | undefined;

/** Whether all terms match. `valueOf` returns null or undefined for a field that has no value. */
export function holds(terms: readonly Term[], valueOf: (field: string) => FieldValue): boolean {
  return terms.every((term) => termHolds(term, valueOf(term.field)) !== term.not);
}

function termHolds(term: Term, value: FieldValue): boolean {
  if (value === null || value === undefined) return false;
  if (typeof value === "object") return value.some((one) => termHolds(term, one));
  if (term.kind === "is") return term.values.includes(String(value));
  return term.kind === "after" ? Number(value) > term.at : Number(value) < term.at;
}

/** The value of the label that a field names. Inherited properties such as "constructor" do not count. */
export function labelOf(labels: Readonly<Record<string, string>>, field: string): FieldValue {
  if (field === anyLabel) return Object.values(labels);
  const name = field.slice(labelPrefix.length);
  return Object.hasOwn(labels, name) ? labels[name] : undefined;
}
