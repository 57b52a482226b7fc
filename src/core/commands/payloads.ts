// Counts references to stored payloads. Only an entry frees a payload; no master does so on its own (A1).

import { limits } from "../../protocol/limits.ts";
import { bytesPerCopies, bytesPerPayload, bytesPerUse } from "../columns.ts";
import type { Effect } from "../effect.ts";
import type { Forgotten, PayloadsFreed } from "../entry.ts";
import type { Answer } from "../refusal.ts";
import type { Job, PayloadUse, State } from "../state.ts";
import { sumPayload } from "../sums.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";

export function useStored(state: State, job: Job, hash: string, bundle = false): void {
  const before = job.payloads.get(hash) ?? 0;
  job.payloads.set(hash, before + 1);
  if (before > 0) sumPayload(job, hash, before, -1);
  else state.bytes += bytesPerUse;
  sumPayload(job, hash, before + 1, 1);
  usePayload(state, hash, bundle);
}

/** Takes back one `useStored`. */
export function unuseStored(state: State, job: Job, hash: string): void {
  const before = job.payloads.get(hash) ?? 0;
  sumPayload(job, hash, before, -1);
  if (before > 1) {
    job.payloads.set(hash, before - 1);
    sumPayload(job, hash, before - 1, 1);
  } else {
    job.payloads.delete(hash);
    state.bytes -= bytesPerUse;
  }
  unuse(state, hash, 1);
}

export function usePayload(state: State, hash: string, bundle = false): void {
  const use = state.payloads.get(hash);
  if (use) {
    use.uses++;
    use.freeSince = -1;
    // The masters keep every bundle, even one whose bytes were first stored as a file.
    if (bundle) unmarkBlob(state, use);
  } else {
    state.payloads.set(hash, { uses: 1, freeSince: -1, bundle });
    state.bytes += bytesPerPayload;
  }
}

function unmarkBlob(state: State, use: PayloadUse | undefined): void {
  if (use?.copies === undefined) return;
  state.copiesWanted -= use.copies;
  state.bytes -= bytesPerCopies;
  delete use.copies;
}

/** Ends some uses of a payload. If they were its last, its grace period counts from `since`. */
export function unuse(state: State, hash: string, uses: number, since = state.time): void {
  const use = state.payloads.get(hash);
  if (!use) return;
  use.uses -= uses;
  if (use.uses > 0) return;
  use.freeSince = since;
  addTimer(state.timers, { at: freeAt(use), kind: "payload", hash });
}

/** Releases a retiring job's bundle. Its other payloads are kept as long as the archive references them. */
export function keepForArchive(state: State, job: Job): void {
  const { code } = job.spec;
  const bundle = code.kind === "function" ? code.bundle : "";
  const uses: [hash: string, uses: number][] = [];
  for (const [hash, count] of job.payloads) {
    const own = hash === bundle ? 1 : 0;
    if (own > 0) unuse(state, hash, own);
    if (count > own) uses.push([hash, count - own]);
    else state.bytes -= bytesPerUse;
  }
  if (uses.length === 0) return;
  state.kept.set(job.number, { endedWall: job.endedWall, uses, ...(job.data && { id: job.id }) });
}

export function applyForgotten(state: State, entry: Forgotten, effects: Effect[]): void {
  for (const number of entry.jobs) {
    const kept = state.kept.get(number)?.uses ?? [];
    for (const [hash, uses] of kept) unuse(state, hash, uses);
    state.bytes -= kept.length * bytesPerUse;
    state.kept.delete(number);
  }
  effects.push({ kind: "forgotten", jobs: entry.jobs });
}

export interface FreePayloadsRequest {
  readonly kind: "freePayloads";
  /** Payloads that have been stored without any reference for longer than the grace period. */
  readonly hashes: readonly string[];
}

/** Frees the given payloads, except those that an entry has referenced in the meantime. */
export function freePayloads(
  turn: Turn,
  request: FreePayloadsRequest,
): Answer<{ freed: string[] }> {
  const freed = request.hashes.filter((hash) => isUnused(turn.state, hash, turn.time));
  if (freed.length > 0) emit(turn, { kind: "payloadsFreed", v: 1, hashes: freed });
  return { ok: true, freed };
}

function isUnused(state: State, hash: string, time: number): boolean {
  const use = state.payloads.get(hash);
  if (!use) return true;
  return use.uses <= 0 && freeAt(use) <= time;
}

/** The time at which an unused payload may be freed. */
export function freeAt(use: PayloadUse): number {
  return use.freeSince + (use.bundle ? limits.archiveMs : limits.payloadGraceMs);
}

export function applyPayloadsFreed(state: State, entry: PayloadsFreed, effects: Effect[]): void {
  for (const hash of entry.hashes) {
    unmarkBlob(state, state.payloads.get(hash));
    if (state.payloads.delete(hash)) state.bytes -= bytesPerPayload;
  }
  effects.push({ kind: "payloadsFreed", hashes: entry.hashes });
}
