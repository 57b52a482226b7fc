// Folds the records of submitted children into their family (F2). The records of a child that is not in the family
// come from the copy that a retry begins with, so that child is inherited.

import type { JobId, JobNumber } from "../../protocol/ids.ts";
import { childNamed, type StepRecord } from "../../protocol/model/steps.ts";
import { bytesPerChild } from "../columns.ts";
import type { Job, State } from "../state.ts";
import { familyOf, setChild } from "./families.ts";
import type { Child, Family } from "./flow.ts";

/** Called for every record that is applied. */
export function foldChildRecord(state: State, job: Job, task: number, record: StepRecord): void {
  const submit = record.call?.submit;
  if (!submit && record.type !== "passed") return;
  const family = familyOf(job, task);
  const first = childNamed(record.name);
  const { work, step } = submit ?? {};
  const rank = record.call?.versionRank;
  const known = { first, ...(step && { step }), ...(rank && { rank }) };
  const change = work ? { ...known, work } : { final: record.value };
  const own = state.jobNumbers.get(record.value);
  if (updateChild(job, family, { first, own }, change) || !submit) return;
  (family.inherited ??= new Map()).set(first, { ...submit, ...known, born: 0, attempt: 0 });
  state.bytes += bytesPerChild;
}

/**
 * Changes the record of a child's latest run, and returns it as it was. `own` saves the search, and also finds a child
 * that has no record yet.
 */
export function updateChild(
  job: Job,
  family: Family,
  { first, own }: { readonly first: JobId; readonly own?: JobNumber | undefined },
  change: Partial<Child>,
): Child | undefined {
  const inherited = family.inherited?.get(first);
  if (inherited && !inherited.continuedBy) {
    family.inherited?.set(first, { ...inherited, ...change });
    return inherited;
  }
  const isLatest = (record: Child | undefined) =>
    record && !record.continuedBy && (record.first ?? first) === first;
  const number =
    own !== undefined && isLatest(family.children.get(own))
      ? own
      : [...family.children].find(([, one]) => one.first === first && isLatest(one))?.[0];
  const before = number === undefined ? undefined : family.children.get(number);
  if (number !== undefined && before) setChild(job, family, number, { ...before, ...change });
  return before;
}
