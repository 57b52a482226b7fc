// Translates the terms of a filter on jobs into SQL. Users' text only ever becomes a parameter.

import { anyLabel, labelPrefix } from "../../../../protocol/filter-fields.ts";
import type { IsTerm, Term } from "../../../../protocol/filter.ts";
import { namePattern } from "../../../../protocol/ids.ts";
import { hashOfCallerId, hashOfId, hashOfValue } from "./job-hashes.ts";
import { inHashes, numberOfKey, spanJobs } from "./job-hashes.ts";
import { storedStates } from "./job-row.ts";

/** The positions of fields in the text of a group. `replaced` shares that of `retried`. */
const groupFields = ["queue", "task", "by", "child", "app", "retried", "replaced"];

/** The paths of traits in a job's own fields. */
const traitPaths: Readonly<Record<string, string>> = {
  parent: "$.childOf.job",
  undoOf: "$.undoOf.job",
  retryOf: "$.retryOf",
  unique: "$.unique",
  callerId: "$.callerId",
  tenant: "$.tenant",
  schedule: "$.scheduled.name",
};

/** A failed job that was then cancelled has left its error group, because no bulk retry takes it. */
export const isCancelledLate = "(own ->> '$.cancelledAfterFailure' IS NOT NULL)";

export class JobFilter {
  readonly parameters: Record<string, string | number> = {};
  /** The condition on `job_groups`. */
  readonly groups: string;
  /** The tables and conditions that find the matching jobs of the span `$span`. Absent if the groups decide all. */
  readonly inSpan: string | undefined;
  /** With `inSpan`: its condition on a row, and the parameters of that alone. */
  readonly onRow:
    | { readonly sql: string; readonly parameters: JobFilter["parameters"] }
    | undefined;

  constructor(terms: readonly Term[]) {
    const onGroups = terms.filter(({ field }) => groupFields.includes(field));
    const onRows = terms.filter((term) => !onGroups.includes(term));
    this.groups = this.#all(onGroups);
    if (onRows.length === 0) return;
    const ofGroups = `job_group IN (SELECT id FROM job_groups WHERE ${this.groups})`;
    const rest = [this.#all(onRows), ...(onGroups.length > 0 ? [ofGroups] : [])].join(" AND ");
    this.onRow = { sql: rest, parameters: { ...this.parameters } };
    this.inSpan = `${this.#candidates(onRows, ofGroups)} AND ${rest}`;
  }

  /** Selects the smallest set of a span's rows that contains all matches. */
  #candidates(terms: readonly Term[], ofGroups: string): string {
    const wanted = terms.filter((term): term is IsTerm => term.kind === "is" && !term.not);
    const hashed = wanted.find(
      ({ field }) => field.startsWith(labelPrefix) || field in traitPaths || field === "search",
    );
    if (hashed) {
      const hashes = this.#bind(JSON.stringify(hashesOf(hashed)));
      const entries = `json_each(${hashes}) AS one CROSS JOIN hashes ON hashes.${inHashes("$span", "one.value")}`;
      const number = numberOfKey.replaceAll("key", "hashes.key");
      return `job_rows NOT INDEXED WHERE number IN (SELECT ${number} FROM ${entries})`;
    }
    const span = `number BETWEEN $span * ${spanJobs} AND $span * ${spanJobs} + ${spanJobs - 1}`;
    if (!wanted.some(({ field }) => field === "error")) return `job_rows NOT INDEXED WHERE ${span}`;
    const failed = `state = ${storedStates.indexOf("failed")}`;
    return `job_rows INDEXED BY job_rows_listed WHERE ${ofGroups} AND ${failed} AND ${span}`;
  }

  /** Each term evaluates to 1 or 0 and never to null, so that NOT gives the exact opposite. */
  #all(terms: readonly Term[]): string {
    const each = terms.map(
      (term) => `${term.not ? "NOT " : ""}ifnull(${this.#condition(term)}, 0)`,
    );
    return ["1", ...each].join(" AND ");
  }

  #condition(term: Term): string {
    const { field } = term;
    if (term.kind !== "is") {
      const column = field === "created" ? "created" : "ended";
      return `${column} ${term.kind === "after" ? ">" : "<"} ${this.#bind(term.at)}`;
    }
    const among = () => `IN (${term.values.map((value) => this.#bind(value)).join(", ")})`;
    if (field === "app") return ofApp(among());
    if (field === "replaced") return `text ->> ${groupFields.indexOf("retried")} IS NOT NULL`;
    if (groupFields.includes(field)) return `text ->> ${groupFields.indexOf(field)} ${among()}`;
    if (field in traitPaths) return `own ->> '${traitPaths[field]}' ${among()}`;
    if (field === "error") return `(error ${among()} AND NOT ${isCancelledLate})`;
    if (field === anyLabel) return hasLabel(among());
    if (field === "search") return hasSearchWord(among());
    if (!field.startsWith(labelPrefix)) throw new TypeError(`no column for ${field}`);
    const name = field.slice(labelPrefix.length);
    // No job has a label with another name, and such a name could break the path.
    return namePattern.test(name) ? `labels ->> ${this.#bind(`$."${name}"`)} ${among()}` : "0";
  }

  #bind(value: string | number): string {
    const name = `$p${Object.keys(this.parameters).length}`;
    this.parameters[name] = value;
    return name;
  }
}

function hashesOf({ field, values }: IsTerm): number[] {
  if (field !== "search") return values.map(field === "callerId" ? hashOfCallerId : hashOfValue);
  const ids = values.filter((value) => /^[0-9a-f]{8,16}$/.test(value));
  return [...values.map(hashOfValue), ...values.map(hashOfCallerId), ...ids.map(hashOfId)];
}

function hasLabel(among: string): string {
  return `EXISTS (SELECT 1 FROM json_each(labels) WHERE value ${among})`;
}

/** The same words as in `searchWords`. */
function hasSearchWord(among: string): string {
  const words = ["id", "substr(id, 1, 8)", "own ->> '$.callerId'", "own ->> '$.tenant'"];
  return `(${[...words.map((word) => `${word} ${among}`), hasLabel(among)].join(" OR ")})`;
}

/** A group that 0.7.0 stored lacks the app. It matches if all kinds with its queue, task and submitter do. */
function ofApp(among: string): string {
  const kinds =
    "SELECT text ->> '$.queue', text ->> '$.task', text ->> '$.by' FROM kinds " +
    `GROUP BY 1, 2, 3 HAVING min(ifnull(text ->> '$.code.app' ${among}, 0))`;
  const old = `(text ->> 0, text ->> 1, text ->> 2) IN (${kinds})`;
  return `CASE json_array_length(text) WHEN 4 THEN ${old} ELSE text ->> 4 ${among} END`;
}
