// Decides the steps of a tenant's erasure (A20). The leader finds the jobs in its archive, and names them in slices (K7).
// Every step is safe to repeat, and the record in the state lets the next leader continue.

import type { JobNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { noteAsked, type Actor } from "../audit.ts";
import { bucketId } from "../call-limits/ledger.ts";
import { deletedAtOnce, deleteJobs, type JobName } from "../deletion/delete.ts";
import { pinKey } from "../ids/pin.ts";
import { withInputKeys } from "../jobs/input-keys.ts";
import type { RequestKey } from "../jobs/request-key.ts";
import { stopJob } from "../jobs/stop.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import { isStopping } from "../packing/scanned.ts";
import { refuse, type Answer } from "../refusal.ts";
import { change } from "../schedules/change.ts";
import type { ScheduleSettings } from "../schedules/schedule.ts";
import { jobAbove, unfinishedIn } from "../settling/settled.ts";
import type { ScannedJob, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { waiveUndos } from "../undos/waive.ts";
import { covers, erasureKey, type ErasedCounts, type Erasure } from "./erasure.ts";
import type { ErasureSet, ErasuresForgotten, ErasureTarget } from "./erasure.ts";
import { isErasedBy, isUndoWork } from "./fence.ts";
import { checkErasable, erasedAmong, withForeignBelow } from "./obstacles.ts";

export interface BeginErasureRequest extends ErasureTarget {
  readonly kind: "beginErasure";
  readonly waivesUndos: boolean;
  readonly call: string | undefined;
  readonly actor?: Actor | undefined;
}

const callsMax = 8;

export function checkErasureLevel(state: State) {
  return checkLevel(state, levelOf("erasureSet"), "the erasure of a tenant");
}

/** Joins the erasure that is under way, if there is one. A waiver of undos cannot be revoked. */
export function beginErasure(turn: Turn, request: BeginErasureRequest): Answer {
  const { state } = turn;
  const { tenant, app, call, actor } = request;
  const tooOld = checkErasureLevel(state);
  if (tooOld) return tooOld;
  const known = state.erasures.get(erasureKey(request));
  if (call !== undefined && known?.calls.includes(call)) return { ok: true };
  const open = known?.ended === null ? known : undefined;
  if (!known && state.erasures.size >= limits.erasuresMax) {
    const message = `The cluster has erased ${limits.erasuresMax} tenants within an hour.`;
    return refuse("overloaded", message, { retryAfter: 60 });
  }
  const waivesUndos = request.waivesUndos || open?.waivesUndos === true;
  const isNews = waivesUndos !== open?.waivesUndos;
  if (!isNews && call === undefined) return { ok: true };
  const calls = [...(open?.calls ?? []), ...(call === undefined ? [] : [call])].slice(-callsMax);
  const erased = { jobs: 0, schedules: 0, outboxRows: 0 };
  const fresh = { tenant, app, upTo: state.nextJob - 1, erased, beganTime: turn.time, ended: null };
  setErasure(turn, { ...(open ?? fresh), waivesUndos, calls });
  const what = waivesUndos ? "eraseWithoutUndos" : "eraseTenant";
  if (actor && isNews) noteAsked(turn, { actor, what, on: tenant });
  return { ok: true };
}

export type ErasureStep =
  | { readonly kind: "removeSchedules" | "end" }
  | { readonly kind: "cancel"; readonly jobs: readonly JobNumber[] }
  /** `notes` let a resent enqueue recognize its job (K16). */
  | {
      readonly kind: "delete";
      readonly jobs: readonly JobName[];
      readonly notes: readonly RequestKey[];
    }
  | { readonly kind: "countRows"; readonly rows: number };

export interface EraseRequest {
  readonly kind: "erase";
  /** The key of the erasure. */
  readonly of: string;
  /** The term of the lookup. */
  readonly term: number;
  readonly step: ErasureStep;
}

/** Responds with the number of jobs or schedules that the step has changed. */
export function erase(turn: Turn, { of, term, step }: EraseRequest): Answer<{ changed: number }> {
  const erasure = turn.state.erasures.get(of);
  if (term !== turn.term || erasure?.ended !== null)
    return refuse("stalled", "The leader changed during the erasure.", { retryAfter: 1 });
  switch (step.kind) {
    case "removeSchedules":
      return counted(turn, erasure, "schedules", removeSchedules(turn, erasure));
    case "cancel":
      return { ok: true, changed: cancel(turn, erasure, step.jobs) };
    case "delete": {
      for (const key of step.notes) pinKey(turn, { kind: "pinKey", key, job: 0 });
      const deleted = remove(turn, erasure, step.jobs);
      return deleted.ok ? counted(turn, erasure, "jobs", deleted.changed) : deleted;
    }
    case "countRows":
      return counted(turn, erasure, "outboxRows", step.rows);
    case "end":
      // An undo may have set a schedule since the last search.
      if (schedulesOf(turn.state, erasure).length > 0) return { ok: true, changed: 0 };
      forgetBuckets(turn, erasure);
      setErasure(turn, { ...erasure, ended: { time: turn.time, wall: turn.wall } });
      return { ok: true, changed: 1 };
  }
}

function counted(turn: Turn, erasure: Erasure, what: keyof ErasedCounts, changed: number) {
  const erased = { ...erasure.erased, [what]: erasure.erased[what] + changed };
  if (changed > 0) setErasure(turn, { ...erasure, erased });
  return { ok: true, changed } as const;
}

function removeSchedules(turn: Turn, erasure: Erasure): number {
  const names = schedulesOf(turn.state, erasure).slice(0, deletedAtOnce);
  for (const name of names) change(turn, { name, by: "", key: null }, { kind: "removed" });
  return names.length;
}

/** The names of the schedules whose runs have the tenant, or had it when they were set. */
export function schedulesOf(state: State, target: ErasureTarget): string[] {
  const isCovered = ({ spec, given, input }: ScheduleSettings) => {
    if (spec.tenant !== undefined) return covers(target, spec);
    const current = given && namedSpec(state, spec.task, given, spec.by);
    return [spec, ...(current?.ok ? [current.spec] : [])].some((one) => {
      const keyed = one.keysFrom?.tenant && withInputKeys(one, [input], false);
      return keyed?.ok === true && covers(target, keyed.spec);
    });
  };
  return [...state.schedules.values()].flatMap((one) => (isCovered(one.settings) ? one.name : []));
}

function cancel(turn: Turn, erasure: Erasure, numbers: readonly JobNumber[]): number {
  const { state } = turn;
  const isOngoing = (job: ScannedJob | undefined): job is ScannedJob =>
    job?.ended === "" && !isStopping(job);
  const isDoomed = (job: ScannedJob | undefined) =>
    isOngoing(job) && isErasedBy(state, erasure, job) && !isUndoWork(state, erasure, job);
  const jobs = new Set<JobNumber>();
  const ended: JobNumber[] = [];
  for (const number of numbers) {
    const own = state.jobs.peek(number);
    for (const job of own?.ended === "" ? [own] : withForeignBelow(state, erasure, own)) {
      if (jobs.size >= deletedAtOnce) break;
      if (job.ended !== "") ended.push(job.number);
      // A parent that saw its child fail might continue. So only the parent is cancelled, which also cancels the child.
      if (isDoomed(job) && !isDoomed(jobAbove(state, job.spec))) jobs.add(job.number);
    }
  }
  if (erasure.waivesUndos) waiveUndos(turn, [...new Set([...ended, ...jobs])]);
  for (const job of jobs) stopJob(turn, job, "cancelled", "its tenant is being erased");
  return jobs.size;
}

/** Skips the jobs that have become needed since the search. The leader lists them again in its next round. */
function remove(turn: Turn, erasure: Erasure, names: readonly JobName[]) {
  const { state } = turn;
  const jobs = names.filter((name) => {
    const job = !erasure.waivesUndos && state.jobs.get(name.number);
    return !(job && unfinishedIn(state, job)) && !checkErasable(state, erasure, name);
  });
  const among = erasedAmong(state, erasure);
  return deleteJobs(turn, { kind: "deleteJobs", step: "remove", jobs, among, asked: 0 });
}

/**
 * Drops the tenant's limit buckets, because a rate or a pause would keep the tenant's name for its entire period. They
 * are kept if another app may share the limit.
 */
function forgetBuckets(turn: Turn, { tenant, app }: Erasure): void {
  const { ledger, apps } = turn.state;
  if (app !== null && apps.size > 1) return;
  for (const { limit } of ledger.limits.values()) {
    const id = bucketId({ limit: limit.name, key: tenant });
    if (limit.per === "tenant" && ledger.buckets.get(id)?.active === 0)
      emit(turn, { kind: "bucketForgotten", v: 1, id });
  }
}

function setErasure(turn: Turn, erasure: Erasure): void {
  emit(turn, { kind: "erasureSet", v: 1, erasure });
}

export function applyErasureSet({ erasures }: State, { erasure }: ErasureSet): void {
  erasures.set(erasureKey(erasure), erasure);
}

export interface ForgetErasuresRequest {
  readonly kind: "forgetErasures";
}

/** The state must not keep a tenant's name. */
export function forgetErasures(turn: Turn): Answer {
  const keys = [...turn.state.erasures].flatMap(([key, { ended }]) =>
    ended && turn.time - ended.time >= limits.erasureRememberedMs ? key : [],
  );
  if (keys.length > 0) emit(turn, { kind: "erasuresForgotten", v: 1, keys });
  return { ok: true };
}

export function applyErasuresForgotten({ erasures }: State, { keys }: ErasuresForgotten): void {
  for (const key of keys) erasures.delete(key);
}
