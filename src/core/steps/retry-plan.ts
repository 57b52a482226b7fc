// Decides what the retry of one task takes over. The retries of jobs and of invoked children all come through here.

import type { StepRecord } from "../../protocol/model.ts";
import type { Answer } from "../refusal.ts";
import { recordsForRetry } from "./copy.ts";
import { rewind, type Rewind } from "./rewind.ts";

export type RetryMode =
  | { readonly kind: "resume" | "fromStart" }
  | ({ readonly kind: "from" } & Rewind);

export interface TaskRetry {
  readonly records: readonly StepRecord[];
  /** The steps that get new keys. */
  readonly renew: readonly string[];
}

/** `all` are the records of a task that has ended. */
export function planTask(all: readonly StepRecord[], mode: RetryMode): Answer<TaskRetry> {
  if (mode.kind === "from") return rewind(all, mode);
  const records =
    mode.kind === "fromStart" ? all.filter(({ type }) => type === "event") : recordsForRetry(all);
  return { ok: true, records, renew: [] };
}

/** The `invoked` records of the invokes that a retry with these records will make again (Q14). */
export function unfinishedInvokes(records: readonly StepRecord[]): StepRecord[] {
  const failed = new Set(records.filter(({ type }) => type === "error").map(({ name }) => name));
  return records.filter(({ type, name }) => type === "invoked" && !failed.has(name));
}

/**
 * The errors and timeouts that a plain retry would replay. It is empty if the task has failed in a step that
 * such a retry runs again.
 */
export function replayedFailures(all: readonly StepRecord[]): StepRecord[] {
  const namesOf = (...types: StepRecord["type"][]) =>
    new Set(all.filter(({ type }) => types.includes(type)).map(({ name }) => name));
  const [finished, stopped] = [namesOf("value", "error"), namesOf("stopped")];
  const runsAgain = ({ type, name, value }: StepRecord) =>
    !finished.has(name) &&
    (type === "failed" || type === "exhausted" || (type === "over" && value === "child"));
  if (all.some(runsAgain)) return [];
  return all.filter(
    ({ type, name, value }) =>
      type === "error" || (type === "over" && value === "wait" && !stopped.has(name)),
  );
}
