// The digest of a job's parts, payloads, and dependents. The sums are updated on every change, so that
// computing a digest never walks through 100,000 items.

import type { PayloadHash } from "../protocol/ids.ts";
import type { Job, KeyUse, State, MissingInput, LaterRetries, Part, Suspect } from "./state.ts";
import type { Save } from "./saves/entry.ts";
import { allSteps, type TaskSteps } from "./steps/steps.ts";
import type { TaskRetry } from "./retries/records.ts";
import type { Parking, Refusals } from "./parking/parking.ts";

type Sign = 1 | -1;

export function sumPart(job: Job, part: Part, sign: Sign): void {
  let a = Math.imul(part.first + 1, 0x9e3779b1) ^ Math.imul(part.count + 1, 0x85ebca6b);
  a = Math.imul(a ^ (a >>> 15), 0x2c1b3c6d) ^ Math.imul(part.sum, 0xc2b2ae35);
  add(job, a ^ Math.imul(part.left + 1, 0x27d4eb2f), sign);
}

export function sumPayload(job: Job, hash: PayloadHash, uses: number, sign: Sign): void {
  add(job, sumOfText(hash) ^ Math.imul(uses, 0x297a2d39), sign);
}

export function sumOfText(text: string): number {
  let a = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) a = Math.imul(a ^ text.charCodeAt(i), 0x01000193);
  return a;
}

export function sumDependent(job: Job, dependent: number, sign: Sign): void {
  add(job, Math.imul(dependent, 0x1b56c4e9) ^ 0x5bd1e995, sign);
}

export function sumLack(job: Job, task: number, lack: MissingInput, sign: Sign): void {
  sumPayload(job, `${task} ${lack.attempt} ${lack.worker} ${lack.hash}`, lack.times, sign);
}

export function sumSuspect(job: Job, task: number, suspect: Suspect, sign: Sign): void {
  sumPayload(job, `${task} suspect ${suspect.wasLost}`, suspect.deaths, sign);
  if (suspect.hostLosses) sumPayload(job, `${task} hosts`, suspect.hostLosses, sign);
  if (suspect.shared?.length) sumPayload(job, `${task} shared ${suspect.shared.join()}`, 1, sign);
}

export function sumLaterRetries(
  job: Job,
  task: number,
  { count, attempt }: LaterRetries,
  sign: Sign,
): void {
  sumPayload(job, `${task} later ${attempt}`, count, sign);
}

/** A child with the attempt that has it, or with attempt 0 a child that its parent waits for. */
export function sumKin(job: Job, child: number, attempt: number, sign: Sign): void {
  add(job, Math.imul(child, 0x2545f491) ^ Math.imul(attempt + 1, 0x9e3779b1), sign);
}

/** Values are copied verbatim, so only their lengths count. */
export function sumSave(job: Job, task: number, save: Save, sign: Sign): void {
  sumPayload(job, `${task} ${save.attempt} ${save.step}`, save.value.length, sign);
}

export function sumSteps(job: Job, steps: TaskSteps, sign: Sign): void {
  const { task, used, bytes, attempt, request, lastEnd, isSuspended, events, missed } = steps;
  const waits = steps.waits.reduce((sum, { time, child }) => (sum + time + child) | 0, 0);
  const facts = [task, used, bytes, attempt, request, lastEnd, isSuspended, waits];
  if (steps.confirmBy > 0) facts.push(steps.confirmBy);
  const { unstarted, undo } = steps;
  if (undo ?? unstarted > 0) facts.push(unstarted, sumOfText(Object.values(undo ?? {}).join()));
  sumPayload(job, `${facts.join()} ${events.length} ${missed.length}`, steps.count, sign);
}

export function sumRetry(job: Job, task: number, retry: TaskRetry, sign: Sign): void {
  const { failedOn, repeats, readyTime, unableOn } = retry;
  if (unableOn) sumPayload(job, `${task} unable on ${unableOn.join()}`, readyTime, sign);
  sumPayload(job, `${task} failed on ${failedOn.join()}/${repeats}`, readyTime, sign);
}

/** The texts of the cause are copied verbatim, so only a length counts. */
export function sumParking(job: Job, { trialOn, onTrial, cause }: Parking, sign: Sign): void {
  sumPayload(job, `${onTrial.size} on trial ${trialOn} ${cause.task}`, cause.message.length, sign);
}

export function sumRefusals(job: Job, task: number, refusals: Refusals, sign: Sign): void {
  const { by, upTo, sinceWall } = refusals;
  sumPayload(job, `${task} refused by ${by.join()} ${upTo} ${sinceWall}`, 1, sign);
}

export function sumVersionRank(job: Job, sign: Sign): void {
  if (job.versionRank !== undefined) add(job, Math.imul(job.versionRank, 0x27d4eb2f), sign);
}

export function sumOnce(job: Job): void {
  if (job.hasOnce) add(job, sumOfText("once"), 1);
}

/** Adds a concurrency key to the state's sums. There may be a million, so no digest walks through them. */
export function sumKey({ sums }: State, key: string, use: KeyUse, sign: Sign): void {
  let a = Math.imul(use.limit, 0x9e3779b1) ^ Math.imul(use.active + 1, 0x85ebca6b);
  a = Math.imul(a ^ (a >>> 15), 0x2c1b3c6d) ^ Math.imul(use.jobs + 1, 0xc2b2ae35);
  if (use.isExclusive) a = ~a;
  for (let i = 0; i < key.length; i++) a = Math.imul(a ^ key.charCodeAt(i), 0x01000193);
  a = Math.imul(a ^ (a >>> 16), 0x7feb352d);
  sums.keysA = (sums.keysA + sign * (a ^ (a >>> 15))) | 0;
  sums.keysB = (sums.keysB + sign * Math.imul(a ^ (a >>> 13), 0xcc9e2d51)) | 0;
}

/** Recomputes the sums from scratch. */
export function recomputeSums(job: Job): void {
  job.otherA = 0;
  job.otherB = 0;
  sumVersionRank(job, 1);
  sumOnce(job);
  for (const part of job.parts) sumPart(job, part, 1);
  for (const [hash, uses] of job.payloads) sumPayload(job, hash, uses, 1);
  for (const dependent of job.dependents) sumDependent(job, dependent, 1);
  for (const [task, lack] of job.data?.lacks ?? []) sumLack(job, task, lack, 1);
  for (const [task, suspect] of job.suspects ?? []) sumSuspect(job, task, suspect, 1);
  for (const [task, retries] of job.laterRetries ?? []) sumLaterRetries(job, task, retries, 1);
  for (const [task, retry] of job.retries?.byTask ?? []) sumRetry(job, task, retry, 1);
  if (job.parking) sumParking(job, job.parking, 1);
  for (const [task, refusals] of job.parking?.byTask ?? []) sumRefusals(job, task, refusals, 1);
  for (const steps of allSteps(job)) sumSteps(job, steps, 1);
  for (const [task, saves] of job.saves?.byTask ?? []) {
    for (const save of saves) sumSave(job, task, save, 1);
  }
  for (const { children, waits } of job.flow?.families.values() ?? []) {
    for (const [child, { attempt }] of children) sumKin(job, child, attempt, 1);
    for (const child of waits) sumKin(job, child, 0, 1);
  }
}

function add(job: Job, mixed: number, sign: Sign): void {
  let a = Math.imul(mixed ^ (mixed >>> 16), 0x7feb352d);
  a = Math.imul(a ^ (a >>> 15), 0x846ca68b);
  const b = Math.imul(a ^ (a >>> 13) ^ job.number, 0xcc9e2d51);
  job.otherA = (job.otherA + sign * (a ^ (a >>> 16))) | 0;
  job.otherB = (job.otherB + sign * (b ^ (b >>> 14))) | 0;
}
