// Frees the stored inputs and results of ended jobs before the archive forgets them: because a user asks, or
// because the workers' disks are full (B9). Only the jobs' own uses end, so a payload stays if a name or another
// job uses it.

import type { JobNumber, PayloadHash } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { bytesPerUse } from "../columns.ts";
import { blobUsers, type PayloadUser } from "../data/users.ts";
import type { Effect } from "../effect.ts";
import type { ResultsFreed } from "../entry.ts";
import { refuse, type Answer } from "../refusal.ts";
import type { State } from "../state.ts";
import { sumPayload } from "../sums.ts";
import { emit, type Turn } from "../turn.ts";
import { keepsAudit, type Asker } from "./audit.ts";
import { checkDataLevel } from "./feature-level.ts";
import { unuse } from "./payloads.ts";

export interface FreeResultsRequest {
  readonly kind: "freeResults";
  readonly job: JobNumber;
  /** The job's whole id, which the state does not know for every retired job. */
  readonly id: string;
  readonly asker?: Asker | undefined;
}

export interface Freed {
  /** The payloads that go, and the size of the blobs among them. */
  readonly payloads: number;
  readonly bytes: number;
  /** The payloads that stay, because a name or another job uses them. */
  readonly shared: number;
}

export function freeResults(turn: Turn, { job, id, asker }: FreeResultsRequest): Answer<Freed> {
  const { state } = turn;
  const tooEarly = checkDataLevel(state, "that results were freed");
  if (tooEarly) return tooEarly;
  if (state.jobs.get(job)?.ended === "") {
    const hint = "Wait for it to end, or cancel it first.";
    return refuse("conflict", `Job ${id} has not ended.`, { hint });
  }
  const uses = storedBy(state, job);
  if (uses.length === 0) return { ok: true, payloads: 0, bytes: 0, shared: 0 };
  const reader = readersOfResults(state).get(id);
  if (reader !== undefined) {
    const hint = `Wait for job ${reader} to end, or cancel it first.`;
    return refuse("conflict", `Job ${reader} still needs the results of job ${id}.`, { hint });
  }
  const own = uses.filter(([hash, count]) => state.payloads.get(hash)?.uses === count);
  const bytes = own.reduce((sum, [hash]) => sum + turn.blobs.size(hash), 0);
  const by = asker?.name ?? "";
  emit(turn, { kind: "resultsFreed", v: 1, jobs: [[job, id]], why: "asked", by });
  return { ok: true, payloads: own.length, bytes, shared: uses.length - own.length };
}

/** The payloads of a job except its bundle, which a retry needs. */
function storedBy(state: State, number: JobNumber): readonly (readonly [PayloadHash, number])[] {
  const job = state.jobs.get(number);
  if (!job) return state.kept.get(number)?.uses ?? [];
  const { code } = job.spec;
  return [...job.payloads].filter(([hash]) => code.kind !== "function" || hash !== code.bundle);
}

/** Maps the id of each job whose results an unfinished job may still read to the id of such a reader. */
export function readersOfResults(state: State): Map<string, string> {
  const readers = new Map<string, string>();
  for (const reader of state.jobs.values()) {
    if (reader.ended !== "") continue;
    // A retry reads what its original read, but it does not repeat the task-by-task dependencies.
    for (let job: typeof reader | undefined = reader; job;) {
      for (const { job: id } of job.spec.after) readers.set(id, reader.id);
      job = state.jobs.get(state.jobNumbers.get(job.spec.retryOf ?? "") ?? 0);
    }
  }
  return readers;
}

export interface FreeOldResultsRequest {
  readonly kind: "freeOldResults";
  /** The room that the workers need in total. Every copy of a blob counts. */
  readonly bytes: number;
}

/** The most jobs with blobs that one entry frees. */
const jobsAtOnce = 4_096;

/** Frees the jobs that ended first, until that makes enough room. The answer says how much it makes. */
export function freeOldResults(
  turn: Turn,
  request: FreeOldResultsRequest,
): Answer<{ jobs: number; bytes: number }> {
  const { state, blobs } = turn;
  const readers = readersOfResults(state);
  const endedBefore = turn.wall - limits.resultsKeptMs;
  const old = [...blobUsers(state)]
    .filter(({ id, endedWall }) => endedWall > 0 && endedWall <= endedBefore && !readers.has(id))
    .toSorted((a, b) => a.endedWall - b.endedWall || a.job - b.job);
  /** The uses that each blob would have left. */
  const left = new Map<PayloadHash, number>();
  let [seen, bytes] = [0, 0];
  for (const { uses } of old) {
    if (bytes >= request.bytes) break;
    seen++;
    for (const [hash, count] of uses) {
      const use = state.payloads.get(hash);
      if (use?.copies === undefined) continue;
      left.set(hash, (left.get(hash) ?? use.uses) - count);
      if (left.get(hash) === 0) bytes += blobs.size(hash) * [...blobs.holders(hash)].length;
    }
  }
  // A job whose blobs would all stay keeps its other results too.
  const makesRoom = ({ uses }: PayloadUser) => [...uses].some(([hash]) => left.get(hash) === 0);
  const chosen = old.slice(0, seen).filter(makesRoom).slice(0, jobsAtOnce);
  const jobs = chosen.map(({ job, id }) => [job, id] as const);
  if (jobs.length > 0) emit(turn, { kind: "resultsFreed", v: 1, jobs, why: "room", by: "" });
  return { ok: true, jobs: jobs.length, bytes };
}

export function applyResultsFreed(state: State, entry: ResultsFreed, effects: Effect[]): void {
  const by = keepsAudit(state) ? entry.by : "";
  // The room is wanted now, so the grace period counts as over.
  const since = state.time - limits.payloadGraceMs;
  for (const [number, id] of entry.jobs) {
    const job = state.jobs.get(number);
    for (const [hash, uses] of storedBy(state, number)) {
      unuse(state, hash, uses, since);
      state.bytes -= bytesPerUse;
      if (job?.payloads.delete(hash)) sumPayload(job, hash, uses, -1);
    }
    state.kept.delete(number);
    state.touched.jobs.add(number);
    effects.push({ kind: "note", note: { about: "data.freed", id, why: entry.why, by } });
  }
}
