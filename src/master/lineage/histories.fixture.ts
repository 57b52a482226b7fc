// Enumerates every history of a few jobs. Each job also carries the truth about it, which is derived while the history
// is built, and not from the links that the verdict follows.

import { refuse } from "../../core/refusal.ts";
import type { Lineage, Member } from "./lineage.ts";

export interface Fact {
  readonly member: Member;
  /** A path such as "1/2/undo/". All runs of a job have the same one, and their children extend it. */
  readonly work: string;
  /** The earlier runs that led to this one. */
  readonly past: readonly Fact[];
  /** The jobs that it works for. An undo works for none. */
  readonly owners: readonly Fact[];
  /** The job that it undoes. */
  readonly undoes?: Fact;
}

export type History = readonly Fact[];

const states = ["succeeded", "failed", null] as const;

/** Yields all histories with at most this many jobs, whether or not the verdict would have allowed them. */
export function* historiesOf(jobsMax: number, history: History = []): Generator<History> {
  if (history.length === jobsMax) return;
  for (const { member, ...truth } of nextJobs(history)) {
    for (const state of states) {
      const hasSuccess = state === "succeeded";
      const longer = [...history, { ...truth, member: { ...member, state, hasSuccess } }];
      yield longer;
      yield* historiesOf(jobsMax, longer);
    }
  }
}

function* nextJobs(history: History): Generator<Fact> {
  const number = history.length + 1;
  const job = jobNumbered(number);
  if (number === 1) {
    for (const isNamed of [true, false])
      yield { member: { ...job, isNamed }, work: "1/", past: [], owners: [] };
  }
  for (const earlier of history) {
    const above = { job: earlier.member.id, task: 0 };
    const child = {
      work: `${earlier.work}${number}/`,
      past: [],
      owners: [earlier, ...earlier.owners],
    };
    yield { ...child, member: { ...job, above, isInvoked: true } };
    yield { ...child, member: { ...job, above, isForgotten: true } };
    if (earlier.member.state === "failed" && !history.some(({ undoes }) => undoes === earlier)) {
      const member = { ...job, above, isUndo: true };
      yield {
        member,
        work: `${earlier.work}undo${number}/`,
        past: [],
        owners: [],
        undoes: earlier,
      };
    }
    yield* retriesOf(history, earlier, job);
  }
}

function* retriesOf(history: History, original: Fact, job: Member): Generator<Fact> {
  const { id, state, seed, isNamed, isInvoked, isUndo, above } = original.member;
  const hasOnlyRetry = isNamed || isInvoked || isUndo;
  if (hasOnlyRetry && history.some(({ member }) => member.retryOf === id)) return;
  const member = {
    ...job,
    retryOf: id,
    isNamed,
    isInvoked,
    isUndo,
    above: isUndo ? above : undefined,
  };
  const retry = { ...original, past: [original, ...original.past] };
  if (!isUndo && (state === "failed" || (state === "succeeded" && isNamed)))
    yield { ...retry, member };
  if (state !== "failed") return;
  yield { ...retry, member: { ...member, seed } };
  // The retry of its parent continues an invoked child.
  const [owner] = original.owners;
  for (const parent of history) {
    if (!owner || !isInvoked || !parent.past.includes(owner)) continue;
    if (parent.member.seed !== owner.member.seed) continue;
    const continued = { ...member, seed, above: { job: parent.member.id, task: 0 } };
    yield { ...retry, member: continued, owners: [parent, ...parent.owners] };
  }
}

export function jobNumbered(number: number, more: Partial<Member> = {}): Member {
  const id = String(number);
  const traits = { isUndo: false, isInvoked: false, isNamed: false, isRetried: false };
  const progress = { state: "failed", hasChildren: false, hasSuccess: false } as const;
  const links = { seed: id, above: undefined, retryOf: null };
  return { id, number, createdWall: number, ...links, ...traits, ...progress, ...more };
}

/** The last run of the job's undo. */
export function undoOf(history: History, job: Fact): Member | undefined {
  return history.findLast(({ undoes }) => undoes === job)?.member;
}

const pending = refuse("stalled", "An undo is pending.");
const failed = refuse("conflict", "An undo has failed.");

/** The members as they are loaded. The core also reports the undos below a job, which would only help the verdict. */
export function membersOf(history: History): Lineage["members"] {
  const members = new Map<string, Member>();
  for (const job of history) {
    const { member, owners } = job;
    const { state = "succeeded" } = undoOf(history, job) ?? {};
    const owed = state === "succeeded" ? undefined : state === null ? pending : failed;
    const isReversed = Boolean(member.above && owners[0] && undoOf(history, owners[0]));
    const isContested = member.isInvoked && !member.above && member.state === null;
    members.set(member.id, { ...member, owed, isReversed, isContested, isClaimed: true });
  }
  return members;
}
