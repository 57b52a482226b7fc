// Decides which jobs are deleted, on request or because their queue keeps them no longer (A9, A10). The state
// does not know retired jobs, so the leader finds the jobs in its archive and names them in the request.

import type { JobNumber } from "../../protocol/ids.ts";
import { noteAsked, type Actor } from "../audit.ts";
import { isEnded } from "../columns.ts";
import { familyAbove, mayAwaitSweep, parentOf } from "../flows/families.ts";
import { refuseVersion, stopJob } from "../jobs/stop.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";

/** The most jobs in one request, and the most deleted jobs that leave the state in one turn (K7). */
export const deletedAtOnce = 1_000;

export interface JobName {
  readonly number: JobNumber;
  readonly id: string;
}

export interface DeleteJobsRequest {
  readonly kind: "deleteJobs";
  /** A running job may still submit children, so all are cancelled before the first is removed. */
  readonly step: "cancel" | "remove";
  readonly jobs: readonly JobName[];
  /** All jobs that go with these, in this request or another. What they need does not count. */
  readonly among: Pick<ReadonlySet<JobNumber>, "has">;
  /** The job that was asked for. The audit names only this one. */
  readonly asked: JobNumber;
  readonly actor?: Actor | undefined;
}

/** Answers how many jobs it has cancelled, or has deleted. */
export function deleteJobs(turn: Turn, request: DeleteJobsRequest): Answer<{ changed: number }> {
  const { state } = turn;
  const refusal = checkDeletion(state, request);
  if (refusal) return refusal;
  if (request.step === "cancel") {
    const running = request.jobs.filter(({ number }) => goesOn(state.jobs.get(number)));
    for (const { number } of running) stopJob(turn, number, "cancelled", "it was deleted");
    return { ok: true, changed: running.length };
  }
  const jobs = request.jobs.filter(({ number }) => !state.deleting.has(number));
  for (const { number } of jobs) {
    if (state.jobs.has(number)) stopJob(turn, number, "cancelled", "it was deleted");
  }
  emitDeleted(turn, jobs);
  const { actor } = request;
  const asked = jobs.find(({ number }) => number === request.asked);
  if (actor && asked) noteAsked(turn, { actor, what: "deleteJob", on: asked.id });
  return { ok: true, changed: jobs.length };
}

export function checkDeletion(
  state: State,
  { jobs, among }: Pick<DeleteJobsRequest, "jobs" | "among">,
): Refusal | undefined {
  const tooEarly = checkLevel(state, levelOf("jobsDeleted"), "that a job was deleted");
  if (tooEarly) return tooEarly;
  for (const name of jobs) {
    const job = state.jobs.get(name.number);
    if (job?.spec.serves) return refuseVersion(job);
    const needer = neederOf(state, name, among);
    if (!needer) continue;
    return refuse("conflict", `Job ${needer.id} has not ended, and needs job ${name.id}.`, {
      hint: `Wait for job ${needer.id} to end, or cancel or delete it first.`,
    });
  }
  return undefined;
}

/** A job that comes after this one, or the parent that may still wait for it or claim it (F4). */
function neederOf(
  state: State,
  { number, id }: JobName,
  among: DeleteJobsRequest["among"],
): Job | undefined {
  const stays = (other: Job | undefined) => goesOn(other) && !among.has(other?.number ?? 0);
  for (const reader of state.readers.get(id) ?? []) if (stays(reader)) return reader;
  const job = state.jobs.get(number);
  const family = job && familyAbove(state, job);
  const parent = job && parentOf(state, job);
  return family && parent && stays(parent) && !isEnded(parent.tasks, family.task)
    ? parent
    : undefined;
}

function goesOn(job: Job | undefined): boolean {
  return job?.ended === "" && job.stopping === null;
}

function emitDeleted(turn: Turn, jobs: readonly JobName[]): void {
  if (jobs.length === 0) return;
  emit(turn, { kind: "jobsDeleted", v: 1, jobs: jobs.map(({ number }) => number) });
}

export interface ExpireJobsRequest {
  readonly kind: "expireJobs";
  /** Jobs that ended longer ago than their queue keeps them. */
  readonly jobs: readonly JobName[];
}

const nobody = new Set<JobNumber>();

/** Passes over the jobs that are still needed. The leader names them again in its next round. */
export function expireJobs(turn: Turn, request: ExpireJobsRequest): Answer<{ changed: number }> {
  const { state } = turn;
  const jobs = request.jobs.filter(
    (job) =>
      state.jobs.get(job.number)?.ended !== "" &&
      !state.deleting.has(job.number) &&
      !checkDeletion(state, { jobs: [job], among: nobody }),
  );
  emitDeleted(turn, jobs);
  return { ok: true, changed: jobs.length };
}

/**
 * Retires the marked jobs that nothing holds anymore, and frees the users' keys of all jobs that this turn has
 * deleted. Returns true if work is left for the next turn.
 */
export function finishDeletions(turn: Turn, fresh: ReadonlySet<JobNumber>): boolean {
  const { state } = turn;
  let [left, more] = [deletedAtOnce, false];
  for (const job of state.deleting) {
    if (!state.retirable.has(job)) continue;
    if (left === 0 || fresh.has(job) || mayAwaitSweep(state, state.jobs.get(job))) more = true;
    else {
      emit(turn, { kind: "retired", v: 1, job });
      left--;
    }
  }
  if (state.userKeys.size > 0) freeUserKeys(turn);
  return more;
}

/** The numbered keys of clients stay: a repeat of such a request is a resend, and must not bring the job back. */
function freeUserKeys(turn: Turn): void {
  let gone: Set<JobNumber> | undefined;
  for (const one of turn.effects) if (one.kind === "deleted") (gone ??= new Set()).add(one.job);
  if (!gone) return;
  const userKeys: string[] = [];
  for (const [key, { job }] of turn.state.userKeys) if (gone.has(job)) userKeys.push(key);
  if (userKeys.length > 0) emit(turn, { kind: "keysForgotten", v: 1, clients: [], userKeys });
}
