// Edits the filter in a list's URL: space-separated terms such as `name:a,b`, `!name:value` and
// `label.team=x`. The master does the real parsing. This file accepts invalid terms too, so that the user can
// remove them.

import {
  filterFields,
  isTerm,
  labelPrefix,
  splitTerms,
  stateTerm,
  unreplaced,
} from "../../../src/protocol/filter-fields.ts";
import { nearest } from "../../../src/text/format.ts";

export interface Term {
  readonly text: string;
  readonly name: string;
  readonly values: readonly string[];
  readonly not: boolean;
}

export function termsOf(filter: string): Term[] {
  return splitTerms(filter).map((text) => {
    const not = text.startsWith("!");
    const term = not ? text.slice(1) : text;
    const sign = term.startsWith("label.") ? /[=<>](.*)/s : /[:=<>](.*)/s;
    const [name = "", value = ""] = term.split(sign, 2);
    return { text, name, values: value.split(","), not };
  });
}

/**
 * Spells out what was typed into the box of the jobs' filter, or into the address. Whatever does not begin with a field
 * is an id, a tenant or the value of a label, and `order=7` is a label as the rows show it. The result is shown as
 * chips, so nothing is guessed in silence. A valid filter stays as it is.
 */
export function typedFilter(typed: string): string {
  const terms = termsOf(typed);
  if (terms.length === 0) return "";
  if (terms.every(isPlainWord)) return isTerm("search", typed.trim());
  return terms.map(spelledOut).join(" ");
}

function spelledOut(term: Term): string {
  const { text, name, not } = term;
  if (isPlainWord(term)) return isTerm("search", text);
  const [sign, rest] = not ? ["!", text.slice(1)] : ["", text];
  if (rest.startsWith('"') || name === rest) return `${sign}search:${rest}`;
  // The master refuses `!stat:failed`. As a search, it would select all jobs.
  return isLabel(term) ? sign + labelPrefix + rest : text;
}

function isPlainWord(term: Term): boolean {
  return !term.not && !term.text.includes('"') && !isField(term) && !isLabel(term);
}

function isField({ name, text }: Term): boolean {
  const isKnown = Object.hasOwn(filterFields.jobs, name) || name.startsWith(labelPrefix);
  return isKnown && text !== name;
}

/** An id in base64 ends in equals signs. */
function isLabel(term: Term): boolean {
  return !isField(term) && /^!?[\w.-]+=[^=]/.test(term.text);
}

/** The field that a search which finds nothing may have meant, as `stat:failed` does. */
export function meantField(filter: string): string | undefined {
  const [, word] = /^"?(\w+)[:<>]/.exec(valuesOf(filter, "search")[0] ?? "") ?? [];
  return word && nearest(word, Object.keys(filterFields.jobs));
}

/** Formats the filter as a CLI option, or as "" if it is empty. */
export function filterOption(filter: string): string {
  return filter === "" ? "" : ` --filter '${filter.replaceAll("'", "'\\''")}'`;
}

export function without(filter: string, text: string): string {
  return termsOf(filter)
    .filter((term) => term.text !== text)
    .map((term) => term.text)
    .join(" ");
}

export function valuesOf(filter: string, name: string): readonly string[] {
  return termsOf(filter).find((term) => term.name === name && !term.not)?.values ?? [];
}

/** Sets the term for `name` to these values. An empty list removes the term. */
export function withValues(filter: string, name: string, values: readonly string[]): string {
  const others = termsOf(filter).filter((term) => term.name !== name || term.not);
  const added = values.length === 0 ? [] : [`${name}:${values.join(",")}`];
  return [...others.map(({ text }) => text), ...added].join(" ");
}

/** The terms for the jobs that the count of a state stands for. */
export function shownStateTerms(state: string): string {
  return state === "failed" ? unreplaced(stateTerm(state)) : stateTerm(state);
}

/** A filter on jobs without its choice of a state. */
export function withoutState(filter: string): string {
  return withValues(withValues(filter, "state", []), "phase", []);
}

export function toggled(filter: string, name: string, value: string): string {
  const values = valuesOf(filter, name);
  const next = values.includes(value) ? values.filter((one) => one !== value) : [...values, value];
  return withValues(filter, name, next);
}
