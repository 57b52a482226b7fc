// Collects the evidence for an undo's `mayHaveRun` (Q30). It covers the task's earlier runs too,
// because a retry inherits neither failed tries nor attempts. Whatever cannot be read counts as a gap.

import { isDeclared } from "../../../core/apps/app.ts";
import { versionOf, versionsWith } from "../../../core/apps/ranks.ts";
import { workerOf } from "../../../core/columns.ts";
import type { Job, State } from "../../../core/state.ts";
import { isUnstartedEnd } from "../../../core/undos/due.ts";
import { endReasons, type JobSpec } from "../../../protocol/model.ts";
import {
  type EvidenceGap,
  type StepEvidence,
  tracedSteps,
  unknownGap,
} from "../../../protocol/model/step-evidence.ts";
import { isStart, type StepRecord } from "../../../protocol/model/steps.ts";
import { EarlierRuns } from "../../lineage/earlier-runs.ts";
import { originalsOf } from "../../lineage/lineage.ts";
import { jobWithId, loadAbove, retriesOf } from "../../lineage/load.ts";
import type { TaskRecord } from "../../storage/archive/archive.ts";
import type { JobJson } from "../../storage/archive/job-json.ts";
import type { Master } from "../../wiring/parts.ts";
import { mayHaveLivedInGap } from "../../records/whole-records.ts";

/** Identifies the attempts that have had the undo's code, for those that have no record to show it. */
export interface UndoCode {
  readonly code: JobSpec["code"];
  /** After this time, no other version of an app could get an attempt. */
  readonly sinceWall: number;
  /** Set for a hosted worker without a version, whose code is known to be the same only within its process. */
  readonly worker?: string;
}

export function undoCodeOf(state: State, undo: Job, original: Job): UndoCode {
  const { code } = undo.spec;
  const worker = state.workers.get(workerOf(undo.tasks, 0));
  const own = worker && versionOf(state, worker);
  if (!own) return { code, sinceWall: Infinity };
  if (worker.info.isUnversioned)
    return { code, sinceWall: worker.changedWall, worker: worker.info.id };
  // A version that the state has dropped had left before every retained version of its app, so those count whatever their
  // tasks are.
  const others = [
    ...(state.apps.get(worker.info.app?.name ?? "")?.versions.values() ?? []),
    ...versionsWith(state, original.spec.task).map(({ version }) => version),
  ].filter((one) => one.announced !== own.announced && !isDeclared(one));
  return { code, sinceWall: Math.max(0, ...others.map(({ leftWall }) => leftWall || Infinity)) };
}

interface Run {
  readonly job: JobJson;
  readonly task: number;
  readonly records: readonly StepRecord[];
}

export async function evidenceFor(
  master: Master,
  { id, task, records }: Omit<Run, "job"> & { readonly id: string },
  undo: UndoCode,
): Promise<StepEvidence> {
  const job = await jobWithId(master.archive, id);
  const others = job && (await otherRuns(master, job, task));
  if (!others) return { steps: [], gaps: [unknownGap] };
  const runs = [{ job, task, records }, ...others];
  const gaps: EvidenceGap[] = [];
  for (const run of runs)
    gaps.push(...gapsOf(run, await master.archive.task(run.job.number, run.task), undo));
  return { steps: [...new Set(runs.flatMap((run) => tracedSteps(run.records)))], gaps };
}

/** Leaves out what an earlier undo has reversed. Returns undefined if a run cannot be found or read. */
async function otherRuns(master: Master, own: JobJson, ownTask: number) {
  if (own.spec.retryOf === null && !own.spec.childOf) return [];
  const { archive } = master;
  if (await mayHaveRunElsewhere(master, own)) return undefined;
  const earlier = await EarlierRuns.of(archive, own);
  const runs: Run[] = [];
  for (const { job, task } of await earlier.tasksBefore(ownTask)) {
    const records = await archive.steps(job.number, task, 0);
    // A job is retried only once the undos of its earlier runs have succeeded (Q19).
    if (records.some(({ type }) => type === "undo")) return runs;
    const [row] = await archive.job(job.number);
    if (!row || (await mayHaveLivedInGap(master, row))) return undefined;
    runs.push({ job, task, records });
  }
  return earlier.oldest.spec.retryOf === null ? runs : undefined;
}

/** A forced retry of an ancestor may have created the job a second time, and 0.11.0 let a job have several retries. */
async function mayHaveRunElsewhere({ archive }: Master, own: JobJson): Promise<boolean> {
  const lineage = await loadAbove(archive, own);
  const ownRuns = new Set([lineage.job, ...originalsOf(lineage, lineage.job)].map(({ id }) => id));
  for (const { id, spec } of lineage.rows.values()) {
    const { releases, retryOf } = spec;
    if (!ownRuns.has(id) && releases && releases.steps?.length !== 0) return true;
    const retries = retryOf === null ? [] : await retriesOf(archive, retryOf);
    if (retries.some((other) => other.id !== id && !other.isIncomplete)) return true;
  }
  return false;
}

/** Only a suspension shows that every step has its record. Even an error can end a step without one. */
function gapsOf({ job, records }: Run, { outcome, attempts }: TaskRecord, undo: UndoCode) {
  if (!outcome) return [unknownGap];
  const { code } = job.spec;
  if (code.kind === "function" && undo.code.kind === "function" && code.bundle === undo.code.bundle)
    return [];
  const ends = new Map(attempts.map((one) => [one.attempt, one]));
  const digests = new Map(records.map(({ call }) => [call?.timing?.attempt, call?.code]));
  const codes = new Set<string>();
  for (let attempt = 1; attempt <= outcome.attempt; attempt++) {
    const row = ends.get(attempt);
    const end = row ?? (attempt === outcome.attempt ? outcome : undefined);
    if (end && (end.code === endReasons.suspended.code || isUnstartedEnd(end.code))) continue;
    const earliest = row?.started || (ends.get(attempt - 1)?.ended ?? Date.parse(job.created));
    const isSameWorker = undo.worker === undefined || undo.worker === end?.worker;
    const isOwnCode = code.kind === "app" && isSameWorker && earliest > undo.sinceWall;
    const digest = digests.get(attempt);
    if (digest || !isOwnCode) codes.add(digest ?? "");
  }
  return Array.from(codes, (digest) => {
    const starts = records.filter((one) => isStart(one) && one.call?.code === digest);
    return { code: digest, once: [...new Set(starts.map(({ name }) => name))] };
  });
}
