// Decides which records the retry of one task inherits. All retries of jobs and of invoked children use this module.

import { begunIn, type StepRecord } from "../../protocol/model/steps.ts";
import { refuse, type Answer } from "../refusal.ts";
import { recordsForRetry } from "./copy.ts";
import { rewind, type Rewind } from "./rewind.ts";

export type RetryMode =
  /** `invoked` is like `resume`, for a child that its parent's retry has reached. */
  | { readonly kind: "resume" | "invoked" }
  /** Like `invoked`, for a run that has all tasks of a submitted child. `positions` are the retried ones' numbers in it. */
  | { readonly kind: "submitted"; readonly positions: Uint32Array }
  | { readonly kind: "fromStart"; readonly keepsKeys?: boolean }
  | ({ readonly kind: "from" } & Rewind);

export interface TaskRetry {
  readonly records: readonly StepRecord[];
  /** The steps that get new keys. */
  readonly renew: readonly string[];
  /** All of its steps get new keys, because its undo has reversed the effects that were made with the old keys (Q19). */
  readonly isUndone?: boolean;
}

/** The undo received the task's events too, and may have reversed what an event reported, such as a payment. */
export const afterUndo: Answer<TaskRetry> = { ok: true, records: [], renew: [], isUndone: true };

/** `all` are the records of a task that has ended. */
export function planTask(all: readonly StepRecord[], mode: RetryMode): Answer<TaskRetry> {
  const undo = all.findLast(({ type }) => type === "undo");
  if (undo && mode.kind !== "resume" && mode.kind !== "from") return afterUndo;
  if (mode.kind === "fromStart") {
    // New children would have new keys, and another input could make them new.
    const isKept = ({ type, call }: StepRecord) =>
      type === "event" || (mode.keepsKeys && (call?.submit || type === "defaults"));
    return { ok: true, records: all.filter(isKept), renew: [] };
  }
  if (undo) {
    const message = `The task was undone by job ${undo.value}, so its finished steps are no longer valid.`;
    const hint =
      "Retry it with --from-start, which reruns all steps with new keys and waits for new events. If that would repeat a step that has `once`, it also needs --force.";
    return refuse("conflict", message, { hint });
  }
  if (mode.kind === "from") return rewind(all, mode);
  return { ok: true, records: recordsForRetry(all), renew: [] };
}

/** The `invoked` records of the children, invoked or submitted, that a retry with these records may continue (Q14). */
export function unfinishedInvokes(records: readonly StepRecord[]): StepRecord[] {
  const isFinal = ({ type }: StepRecord) => type === "error" || type === "passed";
  const failed = new Set(records.filter(isFinal).map(({ name }) => name));
  return records.filter(({ type, name }) => type === "invoked" && !failed.has(name));
}

function namesIn(records: readonly StepRecord[], ...types: StepRecord["type"][]): Set<string> {
  return new Set(records.filter(({ type }) => types.includes(type)).map(({ name }) => name));
}

/** The failed tries and the ends of children whose calls a plain retry makes again. */
export function retriedFailures(all: readonly StepRecord[]): StepRecord[] {
  const decided = new Set([...namesIn(all, "value", "error"), ...begunIn(all)]);
  return all.filter(
    ({ type, name, value }) =>
      !decided.has(name) &&
      (type === "failed" || type === "exhausted" || (type === "over" && value === "child")),
  );
}

/** The errors, timeouts and unfinished `once` steps that a plain retry would replay. */
export function replayedFailures(all: readonly StepRecord[]): StepRecord[] {
  const [finished, stopped] = [namesIn(all, "value", "error"), namesIn(all, "stopped")];
  const begun = new Set(begunIn(all));
  return all.filter(
    ({ type, name, value }) =>
      type === "error" ||
      type === "passed" ||
      (type === "started" && begun.has(name) && !finished.has(name)) ||
      (type === "over" && value === "wait" && !stopped.has(name)),
  );
}
