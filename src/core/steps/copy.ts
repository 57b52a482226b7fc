// Selects the records that the retry of a task begins with (Q9).

import {
  begunIn,
  isOfBackoff,
  isOfLimit,
  isOfSubmit,
  isStepStop,
  receiptsName,
  startsIn,
  type StepRecord,
} from "../../protocol/model/steps.ts";

/** The records of one task of a part. */
export interface StepsCopy {
  /** The task's position in its part. */
  readonly at: number;
  readonly records: readonly StepRecord[];
  /** The stored payloads that the values name. */
  readonly payloads: readonly string[];
}

/**
 * Selects the records that a retry inherits: every outcome that the function has already continued past. A child
 * belongs to the old job, so a finished invoke becomes a step record. It is placed where the child ended, because that
 * position decides races. An invoke without a value keeps only the record that names its child (Q14).
 */
export function recordsForRetry(all: readonly StepRecord[]): StepRecord[] {
  const outcomes = outcomesIn(all);
  const began = lastByName(all.filter(({ type }) => type === "child"));
  const ended = lastByName(all.filter(isChildsEnd));
  // Jobs from before 0.8.0 have no `invoked` records.
  const children = new Map([...began, ...lastByName(all.filter(({ type }) => type === "invoked"))]);
  const inherited = lastByName(all.filter(({ type, call }) => type === "invoked" && call?.code));
  const submits = openSubmits(all, outcomes);
  const starts = new Set(startsIn(all));
  const kept = rewritten(all, (record) => {
    const { type, name } = record;
    if (type === "started" || type === "withdrawn") return starts.has(record) ? [record] : [];
    if (type === "skipped" && record.value === "resumed") return [];
    if (type === "withheld" || isOfBackoff(record) || isOfLimit(record)) return [];
    if (type === "passed") return submits.has(name) ? [record] : [];
    if (isOfSubmit(record)) return submits.get(name) === record ? [record] : [];
    const outcome = outcomes.get(name) ?? [];
    if (isChildsEnd(record))
      return outcome.map((one) => withCallOf(began.get(name), one, children.get(name)));
    if (type === "child" || type === "invoked") {
      const isNeeded = children.get(name) === record && outcome[0]?.type !== "value";
      return isNeeded ? [invokedRecord(record, began.get(name), inherited.get(name))] : [];
    }
    if (type === "value" || type === "exhausted" || type === "error")
      return outcome.includes(record) && !ended.has(name) ? [record] : [];
    return type === "failed" || type === "reset" || type === "woken" ? [] : [record];
  });
  return kept.map(withoutAttempt);
}

/**
 * The submitted children that the retry may claim, by name (F2). A finished step does not repeat its submits, so its
 * children are excluded. If a submit's step is unknown, any step that finished later may be that step. Its child is
 * then excluded too, because an identical submit elsewhere would claim it and lose its own effect.
 */
function openSubmits(all: readonly StepRecord[], finished: ReadonlyMap<string, unknown>) {
  const lastEnd = all.findLastIndex(({ type }) => type === "value" || type === "error");
  const open = new Map<string, StepRecord>();
  for (const [index, record] of all.entries()) {
    const submit = record.call?.submit;
    if (!submit) continue;
    const isOpen = submit.step === undefined ? index > lastEnd : !finished.has(submit.step);
    if (isOpen) open.set(record.name, record);
    else open.delete(record.name);
  }
  return open;
}

/** The first runs of the submitted children that a retry either claims, or knows to belong to a finished step. */
export function knownSubmitsIn(all: readonly StepRecord[]): string[] {
  return Array.from(openSubmits(all, new Map()).values(), ({ value }) => value);
}

/**
 * An unfinished invoke may be all that the retry inherits, so it must keep the rank that pins the retry (U11). It also keeps
 * the position in the history at which it was first made, or a renamed invoke would get a second child.
 */
function invokedRecord(record: StepRecord, began = record, first = began): StepRecord {
  const invoked = { type: "invoked", name: record.name, value: record.value } as const;
  const { code = "", after = 0, cause, isConcurrent } = first.call ?? {};
  const versionRank = began.call?.versionRank;
  const inputs = record.call?.inputs ?? began.call?.inputs;
  if (!versionRank && !inputs && !code) return invoked;
  const position = { ...(cause !== undefined && { cause }), ...(isConcurrent && { isConcurrent }) };
  const facts = { ...(versionRank && { versionRank }), ...(inputs && { inputs }) };
  return { ...invoked, call: { code, after, ...position, ...facts } };
}

/**
 * Removes the record from the replay order, because the new run may never reach it. A replay does not wait for a record
 * without `call`.
 */
export function unordered(record: StepRecord): StepRecord {
  const { type, name, value, call } = record;
  if (call?.unusable === undefined) return { type, name, value };
  // `unusable` must be kept, or the step would seem to have returned nothing. The empty code excludes the record from
  // the history.
  return { ...record, call: { ...call, code: "" } };
}

/**
 * A gang repeats its steps, except those with `once`. It needs its parsed input to submit the same children again, and its
 * receipts to find its other jobs. A command keeps the same records.
 */
export function recordsOfGang(all: readonly StepRecord[]): StepRecord[] {
  const begun = new Set(begunIn(all));
  return all.flatMap((record) => {
    if (isOfSubmit(record) || record.type === "defaults") return record;
    if (record.name === receiptsName) return record;
    return begun.has(record.name) && record.type !== "skipped" ? unordered(record) : [];
  });
}

/** The retry numbers its own attempts from 1. */
function withoutAttempt(record: StepRecord): StepRecord {
  const { call } = record;
  if (!call?.timing) return record;
  return { ...record, call: { ...call, timing: { ...call.timing, attempt: 0 } } };
}

/** Replaces each record by any number of others, and renumbers the positions that their calls name. */
export function rewritten(
  all: readonly StepRecord[],
  replace: (record: StepRecord, index: number) => readonly StepRecord[],
): StepRecord[] {
  const kept: StepRecord[] = [];
  const keptUpTo = all.map((record, i) => kept.push(...replace(record, i)));
  return kept.map((record) => {
    const { call } = record;
    if (!call || call.after === 0) return record;
    // 0 would stand for a side branch.
    const after = Math.max(1, keptUpTo[call.after - 1] ?? kept.length);
    return { ...record, call: { ...call, after } };
  });
}

/**
 * The outcome of each step by name: a value, or an error with the last try that led to it. The last try alone is final
 * if a `once` step's start still counts, or if the step was stopped.
 */
function outcomesIn(all: readonly StepRecord[]): Map<string, readonly StepRecord[]> {
  const outcomes = new Map<string, readonly StepRecord[]>();
  const lastTries = new Map<string, StepRecord>();
  const starts = new Set(startsIn(all));
  const isFinal = new Set(all.filter(isStepStop).map(({ name }) => name));
  for (const record of all) {
    const { type, name } = record;
    if (starts.has(record)) isFinal.add(name);
    if (type === "exhausted") lastTries.set(name, record);
    if (type === "exhausted" && isFinal.has(name) && !outcomes.has(name))
      outcomes.set(name, [record]);
    const lastTry = type === "error" && lastTries.get(name);
    if (lastTry) outcomes.set(name, [lastTry, record]);
    else if (type === "value" || type === "error") outcomes.set(name, [record]);
  }
  return outcomes;
}

function lastByName(records: readonly StepRecord[]): Map<string, StepRecord> {
  return new Map(records.map((record) => [record.name, record]));
}

function isChildsEnd({ type, value }: StepRecord): boolean {
  return type === "over" && value === "child";
}

/**
 * Merges the `child` record, which describes how the call was made, into the outcome, which has only the result. An
 * inherited child keeps its original inputs.
 */
function withCallOf(
  child: StepRecord | undefined,
  outcome: StepRecord,
  invoked: StepRecord | undefined,
): StepRecord {
  if (!child?.call) return outcome;
  const { tries, unusable } = outcome.call ?? {};
  const inputs = invoked?.call?.inputs;
  const own = {
    ...(inputs && { inputs }),
    ...(tries !== undefined && { tries }),
    ...(unusable !== undefined && { unusable }),
  };
  return { ...outcome, call: { ...child.call, ...own } };
}
