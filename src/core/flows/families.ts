// Finds the family of a task or of a child, and keeps a family's share of the digest.

import type { JobNumber } from "../../protocol/ids.ts";
import type { Job, ScannedJob, State } from "../state.ts";
import { sumKin } from "../sums.ts";
import { roomForCall, type Child, type Family, type JobFlow } from "./flow.ts";

export function isAsleep(job: Job, task: number): boolean {
  return (job.flow?.families.get(task)?.waits.size ?? 0) > 0;
}

export function awaitsRoom(job: Job, task: number): boolean {
  return job.flow?.families.get(task)?.waits.has(roomForCall) === true;
}

export function flowOf(job: Job): JobFlow {
  job.flow ??= {
    children: 0,
    families: new Map(),
    hasSlept: false,
    held: 0,
    heldUntil: 0,
    heldUntilWall: 0,
    asleepOn: new Map(),
  };
  return job.flow;
}

export function familyOf(job: Job, task: number): Family {
  const { families } = flowOf(job);
  let family = families.get(task);
  if (family) return family;
  family = { job: job.number, task, children: new Map(), waits: new Set(), startedOver: 0 };
  families.set(task, family);
  return family;
}

/** The job that submitted this one as a child, while it is in the state. */
export function parentOf(state: State, { spec: { childOf } }: ScannedJob): Job | undefined {
  return childOf && state.jobs.get(state.jobNumbers.get(childOf.job) ?? 0);
}

/** Whether the job's code was chosen by an app, and not by whoever enqueued the job or one above it (U6). */
export function isOfApp(state: State, job: Job): boolean {
  if (job.spec.code.kind === "app") return true;
  const parent = parentOf(state, job);
  return parent !== undefined && isOfApp(state, parent);
}

/** The family that a child belongs to. A child leaves it when its parent's task has ended. */
export function familyAbove(state: State, child: ScannedJob): Family | undefined {
  const family = parentOf(state, child)?.flow?.families.get(child.spec.childOf?.task ?? 0);
  return family?.children.has(child.number) ? family : undefined;
}

/** Adds or replaces the record of a child. `undefined` removes it. */
export function setChild(job: Job, family: Family, number: JobNumber, child?: Child): void {
  const before = family.children.get(number);
  if (before) sumKin(job, number, before.attempt, -1);
  if (!child) return void family.children.delete(number);
  family.children.set(number, child);
  sumKin(job, number, child.attempt, 1);
}

/** Whether this attempt was told to start over, so that its failure is not its own (F2). */
export function mustStartOver(job: Job, task: number, attempt: number): boolean {
  return job.flow?.families.get(task)?.startedOver === attempt;
}
