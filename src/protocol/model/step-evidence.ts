// The evidence from which an undo's `mayHaveRun` is computed (Q30).
//
// A step with `once` always writes a record before it runs. A step without `once` writes none if its attempt is
// interrupted, and a deploy may have added the option later. A missing record therefore proves that the step did not run
// only for code in which the step has `once`.

import { begunIn, hasStepValue, isStart, type StepRecord } from "./steps.ts";

export interface StepEvidence {
  /** The steps whose records show that they may have run. */
  readonly steps: readonly string[];
  readonly gaps: readonly EvidenceGap[];
}

/** Represents attempts that may have run a step without recording it. */
export interface EvidenceGap {
  /** The digest of their code. It is empty if that is unknown, or if records may be lost. */
  readonly code: string;
  /** The steps that are known to have `once` in that code. */
  readonly once: readonly string[];
}

export const unknownGap: EvidenceGap = { code: "", once: [] };

/** The steps that appear in one task's records. Tries whose `started` records were withdrawn do not count. */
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
      // When `ctx.stopWaiting` ends a step, the recorded error does not come from a try.
      const before = records[index - 1];
      if (call?.timing || before?.type !== "dropped" || before.name !== name) trace(name, record);
      open.delete(name);
      if (type === "exhausted") exhausted.add(name);
    }
  }
  return [...traced];
}
