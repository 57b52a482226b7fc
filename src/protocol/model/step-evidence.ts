// What an undo's `mayHaveRun` is decided from (Q30).
//
// A step with `once` always leaves a record before it runs. But a deploy may have added that option, and a step without
// it leaves none if its attempt is cut off. So a missing record proves something only for code in which the step has `once`.

import { begunIn, hasStepValue, isStart, type StepRecord } from "./steps.ts";

export interface StepEvidence {
  /** The steps whose records show that they may have run. */
  readonly steps: readonly string[];
  readonly gaps: readonly EvidenceGap[];
}

/** Stands for attempts that may have run a step without recording it. */
export interface EvidenceGap {
  /** The digest of their code. It is empty if that is unknown, or if records may be lost. */
  readonly code: string;
  /** The steps that are known to have `once` in that code. */
  readonly once: readonly string[];
}

export const unknownGap: EvidenceGap = { code: "", once: [] };

/** The steps that have left any trace in one task's records, other than tries whose starts were withdrawn. */
export function tracedSteps(records: readonly StepRecord[]): string[] {
  const traced = new Set(begunIn(records));
  /** The starts whose tries have no error yet. Those that were not withdrawn are in `traced` already. */
  const open = new Map<string, StepRecord>();
  const exhausted = new Set<string>();
  const keyOf = ({ name, call }: StepRecord) => `${call?.code} ${name}`;
  const hasOnce = new Set(records.filter(isStart).map(keyOf));
  const trace = (name: string, { call }: StepRecord) => {
    const start = open.get(name);
    if (!start || start.call?.code !== call?.code) traced.add(name);
  };
  for (const [index, record] of records.entries()) {
    const { type, name, call } = record;
    if (call?.parent !== undefined) trace(call.parent, record);
    if (type === "started") open.set(name, record);
    else if (hasStepValue(record) || (type === "error" && !exhausted.has(name))) traced.add(name);
    else if (type === "began" && !hasOnce.has(keyOf(record))) traced.add(name);
    else if (type === "failed" || type === "exhausted") {
      // The error with which `ctx.stopWaiting` ends a step comes from no try.
      const before = records[index - 1];
      if (call?.timing || before?.type !== "dropped" || before.name !== name) trace(name, record);
      open.delete(name);
      if (type === "exhausted") exhausted.add(name);
    }
  }
  return [...traced];
}
