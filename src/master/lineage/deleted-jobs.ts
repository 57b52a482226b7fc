// Lets a resent enqueue recognize its job after that was deleted (K16). The usual enqueue journals no key, because its
// job's id shows its creator. So a deletion journals that id instead, under a hash of the caller's id.

import { hash } from "node:crypto";
import { areKeysCrowded, checkRoomForKey } from "../../core/jobs/key-room.ts";
import type { RequestKey } from "../../core/jobs/request-key.ts";
import type { ClientKeys, State } from "../../core/state.ts";
import type { Clock } from "../../lib/clock.ts";
import type { CallerRef } from "../../protocol/apps/caller-id.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { fieldIs, type Term } from "../../protocol/filter.ts";
import { limits } from "../../protocol/limits.ts";
import type { EndState } from "../../protocol/model.ts";
import { propose } from "../deciding/loop/propose.ts";
import { pagesOf } from "./load.ts";
import type { JobHead } from "../storage/archive/job-head.ts";
import type { Master } from "../wiring/parts.ts";

interface Parts {
  readonly master: Master;
  readonly clock: Clock;
}

interface DeletedJob {
  readonly id: string;
  readonly state: EndState;
}

/**
 * The share of the key table that deletions may use. A deletion can wait until it needs no key, so it leaves the rest to
 * events, cancels and new jobs.
 */
const deletionShare = 0.75;

/**
 * Call this before the deletion, while holding the lock of the caller's id. It also notes the earlier jobs with that id,
 * because only this job may be keeping their resends from finding the id free. With `defersOwn`, it returns the job's own
 * note, which must then be stored with the removal. @throws SkeinError `overloaded`
 */
export async function noteDeletion(
  parts: Parts,
  job: JobHead,
  { defersOwn = false } = {},
): Promise<RequestKey | undefined> {
  const { master } = parts;
  const since = oldestResendable(parts);
  if (!job.callerId || job.createdWall < since) return undefined;
  if (hasOwnKey(job) && job.idReusedBy) return undefined;
  const caller = { task: job.task, id: job.callerId };
  const wanted = new Map<string, EndState | null>();
  if (!hasOwnKey(job)) wanted.set(job.id, job.state);
  if (await master.archive.sharesCallerId(job.number, caller)) {
    const terms: Term[] = [
      fieldIs("callerId", caller.id),
      fieldIs("task", caller.task),
      { kind: "before", field: "created", not: true, at: since },
    ];
    for await (const heads of pagesOf(master.archive, { terms }))
      for (const head of heads) if (!hasOwnKey(head)) wanted.set(head.id, head.state);
  }
  const noteOf = (id: string) => {
    const note = newNote(master, caller, { id, state: wanted.get(id) ?? "cancelled" });
    if (note === "no room") throw noRoom();
    return note;
  };
  for (const id of wanted.keys()) {
    const key = defersOwn && id === job.id ? undefined : noteOf(id);
    if (key) await propose(master, { kind: "pinKey", key, job: 0 });
  }
  return defersOwn && wanted.has(job.id) ? noteOf(job.id) : undefined;
}

/**
 * Returns the notes that must be stored with the removal of these jobs, or undefined while there is no room for them.
 * An erasure needs no locks or searches, because it removes the earlier jobs with an id too, and admits no later one.
 */
export function notesOfErased(master: Master, jobs: readonly JobHead[]): RequestKey[] | undefined {
  const since = oldestResendable({ master, clock: master.clock });
  const notes: RequestKey[] = [];
  for (const job of jobs) {
    const { task, callerId, id, state } = job;
    if (!callerId || job.createdWall < since || hasOwnKey(job) || job.retryOf !== null) continue;
    const note = newNote(master, { task, id: callerId }, { id, state: state ?? "cancelled" });
    if (note === "no room") return undefined;
    if (note) notes.push(note);
  }
  return notes;
}

/** The enqueue of a job that was created before this time is no longer resent. */
function oldestResendable({ master, clock }: Parts): number {
  const memory = master.memory.masters();
  const isCrowded = master.loop.peek((state) => areKeysCrowded({ state, memory }));
  return clock.wall() - (isCrowded ? limits.receiptMs : limits.clientForgottenMs);
}

/** Returns undefined if the job has been noted already. */
function newNote(master: Master, caller: CallerRef, { id, state: ended }: DeletedJob) {
  const client = clientOf(caller);
  const memory = master.memory.masters();
  return master.loop.peek((state): RequestKey | "no room" | undefined => {
    const noted = state.clients.get(client);
    if (notedIn(noted).some((job) => job.id === id)) return undefined;
    const n = (noted?.highest ?? 0) + 1;
    const key = { kind: "client", client, n, fingerprint: `${id} ${ended}` } as const;
    return checkRoomForKey({ state, memory }, key, deletionShare) ? "no room" : key;
  });
}

/** The remedy is in the message, because the items of a bulk deletion have no hint. */
function noRoom(): SkeinError {
  const minutes = limits.receiptMs / 60_000;
  const message = `The cluster's memory for idempotency keys is too full to delete a new job. Repeat the deletion when the job is ${minutes} minutes old, and cancel it meanwhile if it must not run.`;
  return new SkeinError("overloaded", message, { retryAfter: 5 });
}

export function deletedJobs({ clients }: State, caller: CallerRef): DeletedJob[] {
  return clients.size > 0 ? notedIn(clients.get(clientOf(caller))) : [];
}

function notedIn(noted: ClientKeys | undefined): DeletedJob[] {
  if (!noted) return [];
  return Array.from(noted.recent.values(), ({ fingerprint }) => {
    const [id = "", state] = fingerprint.split(" ");
    // `noteDeletion` has written the state.
    return { id, state: state as EndState };
  });
}

/** An enqueue with `reuseId` journals its key. */
function hasOwnKey({ callKey }: Pick<JobHead, "callKey">): boolean {
  return callKey !== undefined;
}

/** The caller's id may be personal data, which must not outlast the deletion. */
function clientOf({ task, id }: CallerRef): string {
  return `deleted/${hash("sha256", `${task} ${id}`, "base64url")}`;
}
