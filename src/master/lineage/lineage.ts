// A manual retry is a new job, so one piece of work is a graph of jobs: children, undos and retries. This file defines
// that graph and its relations. load.ts reads it from the archive, and verdict.ts decides what may happen to it.

import type { Refusal } from "../../core/refusal.ts";
import type { EndState } from "../../protocol/model.ts";

export interface Lineage {
  /** The job that the action is about. */
  readonly job: Member;
  /** By id, including `job`. A link to any other id leads to a job that is no longer retained, or is irrelevant. */
  readonly members: ReadonlyMap<string, Member>;
}

export interface Member extends Findings {
  readonly id: string;
  /** Every link leads to a lower number. */
  readonly number: number;
  readonly createdWall: number;
  /** Null until the job has ended. */
  readonly state: EndState | null;
  /** The task that submitted this job, or that this job undoes. The manual retry of a child has none. */
  readonly above: { readonly job: string; readonly task: number } | undefined;
  readonly retryOf: string | null;
  readonly isUndo: boolean;
  /** Also true for the manual retry of an invoked child. */
  readonly isInvoked: boolean;
  /** It is a named job with one task, so its retry takes over its input and its caller's id. */
  readonly isNamed: boolean;
  /**
   * Whether the job has been retried, which is allowed once. Until 0.11.0, most jobs submitted with their code got no
   * such mark.
   */
  readonly isRetried: boolean;
  readonly hasChildren: boolean;
  /** Runs with the same seed have the same step keys. */
  readonly seed: string;
  /** Whether any of its tasks has succeeded. */
  readonly hasSuccess: boolean;
  /** It ended before it had all its inputs. Such a retry does not count. */
  readonly isIncomplete?: boolean;
  /** The caller's id, if this job still holds it. */
  readonly heldId?: string | undefined;
}

/** Facts that are not in a job's row. Each is looked up only if the action depends on it. */
interface Findings {
  /** The core's objection to a retry, because an undo in or below this job has not succeeded. */
  owed?: Refusal | undefined;
  /** The task in `above` has an undo, in any state. */
  isReversed?: boolean;
  /** A later job with its caller's id or unique name. */
  successor?: string | undefined;
  /** A successor that has started, so that an undo in or below this job could reverse its work. */
  overtakenBy?: string | undefined;
  /** A future retry of its parent may need it, or its own retry may need its claims. */
  isNeeded?: boolean;
  /** A retry of its parent is running, and has inherited the record of this child. */
  isClaimed?: boolean;
  /** It is the running manual retry of a child that the planned retry would continue. */
  isContested?: boolean;
  /** The retry of its parent cannot find it, and may submit it again. */
  isForgotten?: boolean;
  /** A retry that did its work again, and is no longer retained. */
  lostRetry?: string | undefined;
  /** The records of the lineage's job name this child, whose own parent may be gone. */
  isInherited?: boolean;
  /** What a user has done to it, or to one of its tasks. */
  decision?: Decision | undefined;
  /** Why no retry of the task in `above` would continue this child. */
  abandonment?: "handled" | "running" | undefined;
}

/** Each value is a phrase that can follow "was" in a message. */
export type Decision =
  | "cancelled"
  | "cancelled after it had failed"
  | "marked as failed"
  | "marked as succeeded";

/** The earlier runs that a job retries, newest first. */
export function originalsOf({ members }: Lineage, { retryOf }: Member): Member[] {
  const originals: Member[] = [];
  for (let one = members.get(retryOf ?? ""); one; one = members.get(one.retryOf ?? ""))
    originals.push(one);
  return originals;
}

/** The originals that are removed with the job. Any other stays, because it has the results of its successful tasks. */
export function namedOriginalsOf(lineage: Lineage): Member[] {
  const originals = originalsOf(lineage, lineage.job);
  const end = originals.findIndex(({ isNamed }) => !isNamed);
  return end === -1 ? originals : originals.slice(0, end);
}

/** The job, its originals and all their retries. */
export function runsOf(lineage: Lineage, job: Member): Member[] {
  return withDescendants(lineage, [job, ...originalsOf(lineage, job)], () => false);
}

/** The job, followed by its retries and theirs. */
export function withRetries(lineage: Lineage, job: Member): Member[] {
  return withDescendants(lineage, [job], () => false);
}

/** The job's retries, and theirs, that have not ended. */
export function runningRetriesOf(lineage: Lineage, job: Member): Member[] {
  const [, ...retries] = withRetries(lineage, job);
  return retries.filter(({ state }) => state === null);
}

/**
 * Returns the roots, followed by their retries, children and undos at any depth, oldest first. `follows` selects the
 * children and undos.
 */
export function withDescendants(
  { members }: Lineage,
  roots: readonly Member[],
  follows: (below: Member, above: Member) => boolean = () => true,
): Member[] {
  const found = new Map(roots.map((root) => [root.id, root]));
  for (const one of [...members.values()].sort((a, b) => a.number - b.number)) {
    const above = found.get(one.above?.job ?? "");
    if (found.has(one.retryOf ?? "") || (above && follows(one, above))) found.set(one.id, one);
  }
  return [...found.values()];
}

export interface Ancestor {
  readonly job: Member;
  /** Its child or undo on the path to the lineage's job. */
  readonly via: Member;
  /** Whether that path passes through an undo. */
  readonly isAboveUndo: boolean;
}

/** Nearest first. A manual retry has no parent of its own, and belongs to that of its original. */
export function ancestorsOf(lineage: Lineage): Ancestor[] {
  const ancestors: Ancestor[] = [];
  let isAboveUndo = false;
  for (let below = lineage.job; ;) {
    const via = [below, ...originalsOf(lineage, below)].find(({ above }) => above);
    const job = lineage.members.get(via?.above?.job ?? "");
    if (!via || !job) return ancestors;
    isAboveUndo ||= via.isUndo;
    ancestors.push({ job, via, isAboveUndo });
    below = job;
  }
}

/** The ancestors whose work the job does. An undo is not part of the job that it undoes, so the chain ends at an undo. */
export function parentsOf(lineage: Lineage): Ancestor[] {
  return ancestorsOf(lineage).filter(({ isAboveUndo }) => !isAboveUndo);
}

/** The jobs whose effects a retry could repeat: all runs of the job, and everything below them. */
export function sameWorkOf(lineage: Lineage): Member[] {
  const { job, members } = lineage;
  const inherited = [...members.values()].filter(({ isInherited }) => isInherited);
  return withDescendants(lineage, [job, ...originalsOf(lineage, job), ...inherited]);
}

/** The children, at any depth and with their retries, that a retry may reach again unless it starts over. */
export function resumedChildrenOf(lineage: Lineage): Member[] {
  const { job, members } = lineage;
  const roots = [job, ...originalsOf(lineage, job).filter(({ seed }) => seed === job.seed)];
  const inherited = [...members.values()].filter(({ isInherited }) => isInherited);
  const runs = new Set(runsOf(lineage, job));
  return withDescendants(
    lineage,
    [...roots, ...inherited],
    (below, above) => !below.isUndo && above.state !== "succeeded",
  ).filter((one) => !runs.has(one));
}
