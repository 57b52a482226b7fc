// Bounds the memory of per-request idempotency keys (K16). Each is kept for an hour, so a steady flow of them would
// otherwise fill the state and lock out all new jobs.

import { limits } from "../../protocol/limits.ts";
import { memoryUse } from "../footprint.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Turn } from "../turn.ts";
import type { RequestKey } from "./request-key.ts";

type Sized = Pick<Turn, "state" | "memory">;

/** The keys that are needed only while a client's call lasts: those of its enqueues and pins, and of deleted jobs. */
const briefKeys = /^(?:enqueue|pinned|deleted)\//;

/** Brief keys that are kept for the entire hour take at most this part of the room. */
const crowdedShare = 0.25;

export function areKeysCrowded(sized: Sized): boolean {
  return shareOfRoom(sized) > crowdedShare;
}

/** The time from a client's last request to the next check of whether its keys are still needed. */
export function keyCheckMs(client: string): number {
  return briefKeys.test(client) ? limits.receiptMs : limits.clientForgottenMs;
}

/** New jobs can always use this part of the room, however many keys the changes to existing jobs have stored. */
const newJobsShare = 0.5;

export function checkRoomForNewJob(sized: Sized, key: RequestKey): Refusal | undefined {
  const { clients, pins } = sized.state.footprint;
  return clients - pins <= newJobsShare * roomOf(sized)
    ? undefined
    : checkRoomForKey(sized, key, 1);
}

/** An event or a cancel passes a `share` above 1, so that new jobs cannot take all its room. */
export function checkRoomForKey(sized: Sized, key: RequestKey, share: number): Refusal | undefined {
  if (key.kind === "user" || sized.state.clients.has(key.client)) return undefined;
  if (shareOfRoom(sized) <= share) return undefined;
  return refuse("overloaded", "The cluster's memory for idempotency keys is full.", {
    hint: "Retry when older keys have expired, or give the masters more memory. An enqueue needs no stored key if each job has an id that is never reused.",
    retryAfter: 5,
  });
}

function shareOfRoom(sized: Sized): number {
  return sized.state.footprint.clients / roomOf(sized);
}

function roomOf({ state, memory }: Sized): number {
  return memoryUse(state, memory).bytesMax * limits.requestKeyShare;
}
