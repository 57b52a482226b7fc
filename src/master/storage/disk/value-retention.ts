// Frees the stored inputs and results in PostgreSQL together with their jobs when space is short (O19). The core would
// otherwise keep them for the archive's usual retention, even though nobody can read or delete them.

import type { Queue, State } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { Archive } from "../archive/archive.ts";

const jobsAtOnce = 1_000;

/**
 * Returns the time before which jobs must have ended to free `bytes` of values in the database, or 0 if no job can
 * free any. Callers get `resultsKeptMs` to read a result, or longer if a queue sets its retention. The archive is
 * pruned by time alone, so the longest such setting protects all queues.
 */
export function cutoffToFree(
  { kept, payloads, queues, store }: State,
  bytes: number,
  wall: number,
): number {
  let keptMs: number = limits.resultsKeptMs;
  for (const queue of queues.values()) keptMs = Math.max(keptMs, chosenKeepMs(queue));
  const usesLeft = new Map<string, number>();
  let [freed, cutoff] = [0, 0];
  for (const { endedWall, uses } of kept.values()) {
    if (freed >= bytes) break;
    if (endedWall > wall - keptMs) continue;
    for (const [hash, count] of uses) {
      const object = store.objects.get(hash);
      if (object?.place !== "database") continue;
      usesLeft.set(hash, (usesLeft.get(hash) ?? payloads.get(hash)?.uses ?? 0) - count);
      if (usesLeft.get(hash) !== 0) continue;
      freed += object.size;
      cutoff = Math.max(cutoff, endedWall + 1);
    }
  }
  return cutoff;
}

/** The longest retention that an operator has set for a queue, or 0. */
export function chosenKeepMs({ name, settings: { keepMs = 0, keepFailedMs = 0 } }: Queue): number {
  return name === servicesQueue ? 0 : Math.max(keepMs, keepFailedMs);
}

/** Releases the values of the jobs that the archive has pruned. */
export async function forgetPruned(parts: { readonly loop: Loop; readonly archive: Archive }) {
  const { archive } = parts;
  const { prunedUntil } = archive.extent;
  if (prunedUntil === 0) return;
  const due = await readState(parts, (state) => keptUntil(state, prunedUntil));
  while (due.length > 0) {
    const some = due.splice(0, jobsAtOnce);
    // A child that a retry may need is still in the archive (Q14).
    const rows = await Promise.all(some.map((job) => archive.job(job)));
    const jobs = some.filter((_, index) => rows[index]?.length === 0);
    if (jobs.length > 0) await propose(parts, { kind: "forgetPruned", jobs }, 8 * jobs.length);
  }
}

/** The jobs that ended by `wall` and still hold their stored values. */
export function keptUntil({ kept }: State, wall: number): number[] {
  const jobs: number[] = [];
  for (const [job, { endedWall }] of kept) if (endedWall <= wall) jobs.push(job);
  return jobs;
}
