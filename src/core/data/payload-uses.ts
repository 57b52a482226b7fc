// Counts the references to stored payloads. When the last one ends, a grace period begins.

import { limits } from "../../protocol/limits.ts";
import { bytesPerCopies, bytesPerPayload, bytesPerUse } from "../columns.ts";
import { ownPayloads } from "../lean.ts";
import type { Job, PayloadUse, State } from "../state.ts";
import { sumPayload } from "../sums.ts";
import { addTimer } from "../timers.ts";

/** Counts the bundle that a new job has among its payloads from the start. */
export function useBundle(state: State, job: Job): void {
  const { code } = job.spec;
  if (code.kind !== "function") return;
  state.bytes += bytesPerUse;
  sumPayload(job, code.bundle, 1, 1);
  usePayload(state, code.bundle, true);
}

export function useStored(state: State, job: Job, hash: string): void {
  const before = job.payloads.get(hash) ?? 0;
  ownPayloads(job).set(hash, before + 1);
  if (before > 0) sumPayload(job, hash, before, -1);
  else state.bytes += bytesPerUse;
  sumPayload(job, hash, before + 1, 1);
  usePayload(state, hash);
}

/** Takes back one `useStored`. */
export function unuseStored(state: State, job: Job, hash: string): void {
  const before = job.payloads.get(hash) ?? 0;
  sumPayload(job, hash, before, -1);
  if (before > 1) {
    ownPayloads(job).set(hash, before - 1);
    sumPayload(job, hash, before - 1, 1);
  } else {
    ownPayloads(job).delete(hash);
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

export function unmarkBlob(state: State, use: PayloadUse | undefined): void {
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

/** The time at which an unused payload may be freed. */
export function freeAt(use: PayloadUse): number {
  return use.freeSince + (use.bundle ? limits.archiveMs : limits.payloadGraceMs);
}
