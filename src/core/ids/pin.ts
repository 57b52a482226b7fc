// Pins a request's key to the job that its first try found under a caller's id (I11), or to another number that all its
// tries must share (K16).

import type { JobNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { checkRoomForKey } from "../jobs/key-room.ts";
import { findKey } from "../jobs/keys.ts";
import type { RequestKey } from "../jobs/request-key.ts";
import type { Answer } from "../refusal.ts";
import { emit, type Turn } from "../turn.ts";

export interface PinKeyRequest {
  readonly kind: "pinKey";
  readonly key: RequestKey;
  readonly job: JobNumber;
  /** Refuses a new key if there is no room for it. */
  readonly needsRoom?: boolean;
}

/** Makes a change in the same batch as its pin. If the key is pinned to another job, it only returns that job. */
export function whenPinned(
  turn: Turn,
  { pin: key, job }: { readonly pin?: RequestKey | undefined; readonly job: JobNumber },
  change: () => Answer,
): Answer<{ job?: JobNumber }> {
  const pinned = key && pinKey(turn, { kind: "pinKey", key, job, needsRoom: true });
  return pinned && !(pinned.ok && pinned.job === job) ? pinned : change();
}

/** Returns the job that the key is pinned to. */
export function pinKey(turn: Turn, request: PinKeyRequest): Answer<{ job: JobNumber }> {
  const { key, job, needsRoom } = request;
  const known = findKey(turn.state, key);
  if (known) return known;
  const full = needsRoom && checkRoomForKey(turn, key, limits.followUpShare);
  if (full) return full;
  emit(turn, { kind: "keyNoted", v: 1, job, key, skipped: false });
  return { ok: true, job };
}
