// Records a task's submitted children among its steps, and folds those records into its family (F2). A retry begins
// with a copy of the records, so it finds the children just as another attempt does.

import type { JobId, JobNumber } from "../../protocol/ids.ts";
import { childName, childNamed, type StepRecord } from "../../protocol/model/steps.ts";
import { bytesPerChild } from "../columns.ts";
import { tenthLevel } from "../masters/feature-level.ts";
import type { Answer } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { addRecords } from "../steps/record.ts";
import type { Turn } from "../turn.ts";
import { attemptOver, runningJob } from "./children.ts";
import { isUnsuccessful } from "./claims.ts";
import { familyOf, setChild } from "./families.ts";
import type { AttemptName, Child, Family, Parent } from "./flow.ts";

/** A retry copies all records of a task in one entry, so they should be short. */
const bodyChars = 32;

/** `first` is the id of the child's first run. */
export function recordChild(turn: Turn, job: Job, parent: Parent, submit: RecordedSubmit): void {
  const { task, body, work, step } = parent;
  if (work === undefined || turn.state.featureLevel < tenthLevel) return;
  const { first, inParts } = submit;
  const { versionRank } = job;
  const facts = { body: body.slice(0, bodyChars), work, inParts, ...(step && { step }) };
  const call = { code: "", after: 0, submit: facts, ...(versionRank && { versionRank }) };
  const record = { type: "invoked", name: childName(first), value: first, call } as const;
  addRecords(turn, { job: job.number, task, records: [record] });
}

interface RecordedSubmit {
  readonly first: JobId;
  readonly inParts: boolean;
}

export interface PassRequest extends AttemptName {
  readonly kind: "pass";
  readonly children: readonly JobId[];
}

/** The attempt has seen these children fail, and continues. It ignores any other job. */
export function pass(turn: Turn, request: PassRequest): Answer {
  const { state } = turn;
  const { task } = request;
  const job = runningJob(state, request);
  if (!job) return attemptOver(request);
  const family = job.flow?.families.get(task);
  const records = [...new Set(request.children)].flatMap((id) => {
    const child = state.jobs.get(state.jobNumbers.get(id) ?? 0);
    const { first, final, isContinued } = family?.children.get(child?.number ?? 0) ?? {};
    if (!child || !isUnsuccessful(child) || !first || final || isContinued) return [];
    return { type: "passed", name: childName(first), value: id } as const;
  });
  if (records.length > 0) addRecords(turn, { job: job.number, task, records });
  return { ok: true };
}

/** Called for every record that is applied. */
export function foldChildRecord(state: State, job: Job, task: number, record: StepRecord): void {
  const submit = record.call?.submit;
  if (!submit && record.type !== "passed") return;
  const family = familyOf(job, task);
  const first = childNamed(record.name);
  const { work, step } = submit ?? {};
  const change = work ? { first, work, ...(step && { step }) } : { final: record.value };
  const own = state.jobNumbers.get(record.value);
  if (updateChild(job, family, { first, own }, change) || !submit) return;
  (family.inherited ??= new Map()).set(first, { ...submit, first, born: 0, attempt: 0 });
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
  if (inherited && !inherited.isContinued) {
    family.inherited?.set(first, { ...inherited, ...change });
    return inherited;
  }
  const isLatest = (record: Child | undefined) =>
    record && !record.isContinued && (record.first ?? first) === first;
  const number =
    own !== undefined && isLatest(family.children.get(own))
      ? own
      : [...family.children].find(([, one]) => one.first === first && isLatest(one))?.[0];
  const before = number === undefined ? undefined : family.children.get(number);
  if (number !== undefined && before) setChild(job, family, number, { ...before, ...change });
  return before;
}
