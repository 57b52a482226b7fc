// Pages of jobs with exact totals. Only flushed rows are visible here.
//
// The common filters (state, one queue, one label or trait) have a tag. A page is then one short scan for each state,
// and the total is a sum of the tag's counts. Other filters scan a covering index, plus the tags of any
// labels that they name. Full rows are read only for the page itself.

import { type IsTerm, type Term } from "../../../../protocol/filter.ts";
import { labelPrefix } from "../../../../protocol/filter-fields.ts";
import type { EndState } from "../../../../protocol/model.ts";
import { endStates } from "../../../../protocol/model.ts";
import type { JobsQuery } from "../archive.ts";
import { isTrait } from "../job-traits.ts";
import type { ArchiveConnection } from "./connection.ts";

export interface NumbersPage {
  readonly numbers: readonly number[];
  readonly total: number;
}

type Value = string | number;
/** A row of `tags`: its id and its counts. */
type Tag = Readonly<Record<string, number>>;

export class JobLists {
  readonly #connection: ArchiveConnection;

  constructor(connection: ArchiveConnection) {
    this.#connection = connection;
  }

  page(query: JobsQuery): NumbersPage {
    const terms = query.terms.filter((term) => !foldsChildren(term));
    const tag = tagOf(terms);
    if (!tag) return this.#scan(query);
    // Lists fold children by default, so that filter must not need a scan.
    const folds = terms.length < query.terms.length;
    const children = folds ? this.#tag(tagName(tag.queue, traitText("child", "true"))) : undefined;
    if (children && tag.label !== undefined) return this.#scan(query);
    return this.#ofTag(this.#tag(tagName(tag.queue, tag.label)), children, query);
  }

  #tag(name: string): Tag | undefined {
    const sql = "SELECT id, n0, n1, n2, n3 FROM tags WHERE name = ?";
    return this.#connection.db.prepare(sql).get(name) as Tag | undefined;
  }

  /** All jobs of `except` must also have `tag`. */
  #ofTag(tag: Tag | undefined, except: Tag | undefined, query: JobsQuery): NumbersPage {
    const { limit, order, beyond, states } = query;
    const { db } = this.#connection;
    if (!tag) return { numbers: [], total: 0 };
    const [than, direction] = order === "newest" ? ["<", "DESC"] : [">", "ASC"];
    const others = except
      ? `AND NOT EXISTS (SELECT 1 FROM tagged WHERE tag = ${except["id"]} ` +
        "AND state = one.state AND number = one.number) "
      : "";
    const tagged = db.prepare(
      `SELECT number FROM tagged AS one WHERE tag = ? AND state = ? AND number ${than} ? ${others}` +
        `ORDER BY number ${direction} LIMIT ?`,
    );
    const from = beyond ?? (order === "newest" ? Number.MAX_SAFE_INTEGER : -1);
    let total = 0;
    const numbers: number[] = [];
    for (const state of stateNumbers(states)) {
      const count = (tag[`n${state}`] ?? 0) - (except?.[`n${state}`] ?? 0);
      total += count;
      if (count === 0) continue;
      const rows = tagged.all(tag["id"] ?? 0, state, from, limit) as { number: number }[];
      for (const { number } of rows) numbers.push(number);
    }
    numbers.sort((a, b) => (order === "newest" ? b - a : a - b));
    return { numbers: numbers.slice(0, limit), total };
  }

  #scan({ limit, order, beyond, states, terms }: JobsQuery): NumbersPage {
    const where = ["retired < 2"];
    const values: Value[] = [];
    if (states !== undefined) where.push(`state IN (${stateNumbers(states).join(", ")})`);
    for (const term of terms) {
      const { sql, values: more } = condition(term);
      where.push(term.not ? `NOT ${sql}` : sql);
      values.push(...more);
    }
    const { db } = this.#connection;
    const from = `FROM jobs INDEXED BY jobs_listed WHERE ${where.join(" AND ")}`;
    const count = db.prepare(`SELECT count(*) AS total ${from}`).get(...values);
    const { total } = count as { total: number };
    if (total === 0) return { numbers: [], total };
    const [than, direction] = order === "newest" ? ["<", "DESC"] : [">", "ASC"];
    const page = db.prepare(
      `SELECT number ${from}${beyond === undefined ? "" : ` AND number ${than} ?`} ` +
        `ORDER BY number ${direction} LIMIT ?`,
    );
    const rows = page.all(...values, ...(beyond === undefined ? [] : [beyond]), limit);
    return { numbers: (rows as { number: number }[]).map(({ number }) => number), total };
  }
}

function foldsChildren({ field, not }: Term): boolean {
  return field === "child" && not;
}

/** The parts of the tag that expresses all of the terms, if there is one. */
function tagOf(
  terms: readonly Term[],
): { readonly queue: string | undefined; readonly label: string | undefined } | undefined {
  let queue: string | undefined;
  let label: string | undefined;
  for (const term of terms) {
    const [value] = term.kind === "is" ? term.values : [];
    if (term.kind !== "is" || term.not || term.values.length > 1) return undefined;
    if (term.field === "queue" && queue === undefined) queue = value;
    else if ((term.field.startsWith(labelPrefix) || isTrait(term.field)) && label === undefined)
      label = labelText(term, value);
    else return undefined;
  }
  return { queue, label };
}

function labelText({ field }: IsTerm, value = ""): string {
  return isTrait(field) ? traitText(field, value) : `${field.slice(labelPrefix.length)}=${value}`;
}

/** The name of a label has no space, not even in a filter, so no label can pose as a trait. */
export function traitText(field: string, value: string): string {
  return `${field} ${value}`;
}

/** The name of the tag for a queue, a label, both, or neither. */
export function tagName(queue: string | undefined, label: string | undefined): string {
  if (queue === undefined && label === undefined) return "";
  return `${queue ?? ""}\n${label ?? ""}`;
}

const columnOf: Readonly<Record<string, string>> = {
  queue: "queue",
  task: "task",
  by: "principal",
  created: "created",
  ended: "ended",
};

/** SQL that evaluates to 1 or 0 and never to null, so that NOT gives the exact opposite. */
function condition(term: Term): { readonly sql: string; readonly values: readonly Value[] } {
  const column = columnOf[term.field];
  if (term.kind !== "is") {
    const than = term.kind === "after" ? ">" : "<";
    // `ifnull` prevents the use of an index, so skip it for `created`, which is never null.
    const sql = column === "created" ? `(created ${than} ?)` : `ifnull(${column} ${than} ?, 0)`;
    return { sql, values: [term.at] };
  }
  const marks = term.values.map(() => "?").join(", ");
  if (column !== undefined) return { sql: `(${column} IN (${marks}))`, values: term.values };
  const named = `SELECT id FROM tags WHERE name IN (${marks})`;
  return {
    // The unary plus keeps SQLite on jobs_listed instead of looking rows up by number.
    sql: `(+number IN (SELECT number FROM tagged WHERE tag IN (${named})))`,
    values: term.values.map((value) => tagName(undefined, labelText(term, value))),
  };
}

function stateNumbers(states: readonly (EndState | "unfinished")[] | undefined): number[] {
  if (states === undefined) return [0, 1, 2, 3];
  const numbers = states.map((state) =>
    state === "unfinished" ? 0 : 1 + endStates.indexOf(state),
  );
  return [...new Set(numbers)];
}
