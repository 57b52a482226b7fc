// Describes the undos of a job's tasks. The state has those that have not succeeded, and the archive has the rest.

import { jobStateOf } from "../../core/explain/job-status.ts";
import { undoWaitText } from "../../core/explain/undos.ts";
import { jobNumbered } from "../../core/invariants.ts";
import type { Job, JobSettings, State } from "../../core/state.ts";
import { allSteps, stepsOf, type UndoStatus } from "../../core/steps/steps.ts";
import { owesUndo } from "../../core/undos/status.ts";
import { undoName } from "../../protocol/apps/undos.ts";
import { fieldIs } from "../../protocol/filter.ts";
import type { JobView } from "../../protocol/views.ts";
import { readState } from "../deciding/loop/propose.ts";
import type { Master } from "../wiring/parts.ts";
import { decodeJob } from "../storage/archive/job-json.ts";
import type { UndoView } from "../../protocol/apps/step-views.ts";

const shownMax = 10;

export async function undosOfJob(master: Master, view: JobView): Promise<Pick<JobView, "undos">> {
  const { id, number, counts } = view;
  if (counts.failed + counts.cancelled === 0) return {};
  const open = await readState(master, (state) => openUndos(state, number, shownMax));
  if (open.total === 0 && !(await mayHaveUndos(master, number))) return {};
  const terms = [fieldIs("undoOf", id)];
  const query = { terms, states: ["succeeded"], order: "oldest", limit: shownMax } as const;
  // The job is worth showing even if the archive is failing.
  const done = await master.archive.jobs(query).catch(() => ({ items: [], total: 0 }));
  // An undo may have succeeded between the two reads.
  const others = done.items
    .map((row): UndoView => ({
      task: decodeJob(row.json).spec.undoOf?.task ?? 0,
      job: row.id,
      state: "succeeded",
    }))
    .filter(({ task }) => !open.items.some((one) => one.task === task));
  const total = open.total + done.total - (done.items.length - others.length);
  return total > 0
    ? { undos: { total, items: [...open.items, ...others].slice(0, shownMax) } }
    : {};
}

/** Failed undos come first, because they need manual action. */
export function openUndos(state: State, number: number, limit = Infinity) {
  const job = state.jobs.get(number);
  if (!job || !owesUndo(job)) return { total: 0, items: [] };
  const all = [...allSteps(job)].flatMap(({ task, undo }) => (undo ? { task, undo } : []));
  const first = all.toSorted((a, b) => +(b.undo.kind === "failed") - +(a.undo.kind === "failed"));
  const items = first.slice(0, limit).map(({ task, undo }) => viewOf(state, job, task, undo));
  return { total: all.length, items };
}

export function openUndo(state: State, number: number, task: number): UndoView | undefined {
  const job = state.jobs.get(number);
  const undo = job && stepsOf(job, task)?.undo;
  return undo && viewOf(state, job, task, undo);
}

function viewOf(state: State, job: Job, task: number, undo: UndoStatus): UndoView {
  if (undo.kind === "due")
    return { task, job: null, state: "pending", waitsFor: undoWaitText(state, job, task) };
  const own = jobNumbered(state, undo.job);
  return { task, job: own.id, state: jobStateOf(own) };
}

export async function undoOfTask(
  master: Master,
  { job: number, task }: { readonly job: number; readonly task: number },
): Promise<UndoView | undefined> {
  const open = await readState(master, (state) => openUndo(state, number, task));
  if (open || !(await mayHaveUndos(master, number))) return open;
  const records = await master.archive.steps(number, task, 0);
  const job = records.findLast(({ type }) => type === "undo")?.value;
  return job === undefined ? undefined : { task, job, state: "succeeded" };
}

/** Avoids an archive search for jobs without undos. A named task may have one if any kept version of its app defines it. */
export async function mayHaveUndos(master: Master, number: number): Promise<boolean> {
  const spec =
    master.loop.peek(({ jobs }) => jobs.get(number)?.spec) ?? (await archived(master, number));
  return spec !== undefined && mayHaveUndosBy(master, spec);
}

export function mayHaveUndosBy(master: Master, spec: JobSettings): boolean {
  if (spec.code.kind !== "app") return spec.undo === true;
  return master.loop.peek(({ definitions }) => definitions.has(undoName(spec.task)));
}

async function archived({ archive }: Master, number: number): Promise<JobSettings | undefined> {
  const [row] = await archive.job(number);
  return row && decodeJob(row.json).spec;
}
