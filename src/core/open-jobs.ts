// Maintains the jobs of a class that placement considers: all jobs without a concurrency key, and the first
// job of each key that has room. Jobs that wait for a full key therefore never block other jobs.
// A job that halts until it gets more memory is left out too, and so is one that a commit loss holds back (X31), or that
// placement has set aside for a limit (S20).

import { copyOfLine, insertJob, peekFront, removeJob } from "./job-line.ts";
import { blockingLoss } from "./lost-commits/exposure.ts";
import { isPacked } from "./packing/scanned.ts";
import { roomUnderKey } from "./settling/key-sharing.ts";
import type { KeyLine, ScannedJob, State, TaskClass } from "./state.ts";
import { dropJob, endInvitations, rouseKey } from "./call-limits/lanes.ts";

/** Called when the job gets its first ready task. */
export function openJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (halts(job)) return;
  if (job.spec.concurrency === null)
    return blockingLoss(state, job) ? undefined : insertJob(own.open, job.number, job.ticket);
  const { key } = job.spec.concurrency;
  const line = lineOf(state, own, key, lineName(state, job));
  insertJob(line, job.number, job.ticket);
  if (line.admitted) insertJob(line.admitted, job.number, job.ticket);
  show(state, key, line);
}

/** Called when the job has no ready tasks left. */
export function closeJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (halts(job)) return;
  const { jobs, invitations } = state.waiters;
  const isHidden = jobs.size > 0 && dropJob(state, job);
  if (invitations.size > 0) endInvitations(state, job.number, -1);
  if (job.spec.concurrency === null) {
    if (!isHidden && !blockingLoss(state, job)) removeJob(own.open, job.number, job.ticket);
    return;
  }
  const { key } = job.spec.concurrency;
  const line = lineOf(state, own, key, lineName(state, job));
  removeJob(line, job.number, job.ticket);
  if (line.admitted && !isHidden) removeJob(line.admitted, job.number, job.ticket);
  show(state, key, line);
  if (state.waiters.behindKeys.size > 0) rouseKey(state, key);
  if (line.size > 0) return;
  const lines = state.keyLines.get(key) ?? [];
  if (lines.length > 1) state.keyLines.set(key, lines.toSpliced(lines.indexOf(line), 1));
  else state.keyLines.delete(key);
}

/** Takes a job out of `open` that must wait for a limit. It stays in its key's line, because tickets depend on that. */
export function hideJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (job.spec.concurrency === null) return removeJob(own.open, job.number, job.ticket);
  const { key } = job.spec.concurrency;
  const line = lineOf(state, own, key, lineName(state, job));
  removeJob((line.admitted ??= copyOfLine(line)), job.number, job.ticket);
  show(state, key, line);
}

export function unhideJob(state: State, own: TaskClass, job: ScannedJob): void {
  if (job.spec.concurrency === null) return insertJob(own.open, job.number, job.ticket);
  const { key } = job.spec.concurrency;
  const line = lineOf(state, own, key, lineName(state, job));
  if (line.admitted) insertJob(line.admitted, job.number, job.ticket);
  show(state, key, line);
}

/** Called when the key's limit, its number of active attempts, its holder, its pause, or its wait for a rate has changed. */
export function keyChanged(state: State, key: string): void {
  const lines = state.keyLines.get(key);
  if (lines) for (const line of lines) show(state, key, line);
  if (state.waiters.behindKeys.size > 0) rouseKey(state, key);
}

/**
 * The holder of a key must not queue behind the plain jobs that wait for it (F14), and no job behind one that a commit loss holds
 * back. The latter still needs a line, because the tickets of tenants depend on the lines, and must not depend on a commit loss.
 */
function lineName(state: State, job: ScannedJob): KeyLine["name"] {
  if (blockingLoss(state, job)) return "lost";
  return job.spec.concurrency?.hold ? "held" : "plain";
}

function lineOf(state: State, own: TaskClass, key: string, name: KeyLine["name"]): KeyLine {
  const lines = state.keyLines.get(key) ?? [];
  const known = lines.find((one) => one.own === own && one.name === name);
  if (known) return known;
  const { jobs } = state;
  const line = { jobs, blocks: [], tickets: null, size: 0, name, own, shown: 0, shownTicket: 0 };
  // There may be a key for each job, and `concat` reserves no spare room.
  state.keyLines.set(key, lines.concat(line));
  return line;
}

function show(state: State, key: string, line: KeyLine): void {
  const use = state.concurrency.get(key);
  const first = peekFront(line.admitted ?? line);
  const front = first && !blockingLoss(state, first) ? first : undefined;
  const hasRoom =
    front && (!use || roomUnderKey(state, front, use) > 0) && !state.keyPauses.has(key);
  const shown = hasRoom && state.keyPaces.get(key)?.waits !== true ? front : undefined;
  if ((shown?.number ?? 0) === line.shown) return;
  if (line.shown !== 0) removeJob(line.own.open, line.shown, line.shownTicket);
  if (shown) insertJob(line.own.open, shown.number, shown.ticket);
  line.shown = shown?.number ?? 0;
  line.shownTicket = shown?.ticket ?? 0;
}

function halts(job: ScannedJob): boolean {
  return !isPacked(job) && job.outgrown?.halts === true;
}
