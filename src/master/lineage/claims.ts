// Decides which claims on steps with `once` stand against a job (Q26). The start of a step and the plan of a retry
// both ask this, and differ only in the claims that they load.
//
// A claim is not stored separately: it is the `started` record of its holder. So older versions have taken claims too,
// and a claim is withdrawn, restored and deleted along with its record.

import { originalsOf } from "./lineage.ts";
import type { Claim, Lineage, Member } from "./lineage.ts";

export interface StandingClaim {
  readonly claim: Claim;
  /** The job's own call that leads to it: the step itself, or the call that creates the child. */
  readonly via: string | undefined;
}

/** The job's own claims come first. */
export function standingClaims(lineage: Lineage): StandingClaim[] {
  const ofRuns = equalRunsOf(lineage).flatMap((run) =>
    claimsOf(lineage, run).map((claim) => ({ claim, via: claim.step })),
  );
  const ofChildren = [...lineage.members.values()].flatMap((one) =>
    one.abandonedBy ? claimsOf(lineage, one).map((claim) => ({ claim, via: one.abandonedBy })) : [],
  );
  return [...ofRuns, ...ofChildren].filter(
    ({ claim, via }) => !isReleased(lineage, lineage.job, claim, via),
  );
}

/** The job, all its runs, and those of the children that other runs of its parent have created by the same call. */
function equalRunsOf(lineage: Lineage): Member[] {
  const { job } = lineage;
  const work = workOf(lineage, job);
  const all = [...lineage.members.values()];
  return [job, ...all.filter((one) => one !== job && workOf(lineage, one) === work)];
}

function workOf(lineage: Lineage, job: Member): string {
  const { id, retryOf, call } = originalsOf(lineage, job).at(-1) ?? job;
  const parent = lineage.members.get(call?.by ?? "");
  return parent && call ? `${workOf(lineage, parent)}\n${call.key}` : (retryOf ?? id);
}

/** Omits the records that another job has only inherited, which would otherwise outlast the release of their source. */
function claimsOf({ job, members }: Lineage, holder: Member): readonly Claim[] {
  const { claims = [], retryOf } = holder;
  const earlier = members.get(retryOf ?? "")?.claims;
  if (holder === job || !earlier) return claims;
  const kept = earlier.filter((claim) => !releases(holder, claim, claim.step));
  const inherited = new Set(kept.flatMap(({ key }) => key ?? []));
  return claims.filter(({ key }) => key === undefined || !inherited.has(key));
}

/** A release passes to the later runs of its job, and to the children that they create. */
function isReleased(lineage: Lineage, job: Member, claim: Claim, via: string | undefined): boolean {
  const line = [job, ...originalsOf(lineage, job)];
  const isDiscarded = job === lineage.job && claim.isDiscarded;
  const isOfChild = job !== lineage.job || lineage.members.get(claim.holder.id)?.abandonedBy;
  // An older retry may have kept a child that a later one discards. If it has kept a step, its copy is a claim.
  const mayHaveKept = (run: Member) =>
    isOfChild && !run.releases && run.seed !== run.id && (isDiscarded || run.seed !== job.seed);
  if (line.some((run) => releases(run, claim, via) && !mayHaveKept(run))) return true;
  const { above, call } = line.at(-1) ?? job;
  const parent = lineage.members.get(above?.job ?? "");
  return Boolean(parent && call && isReleased(lineage, parent, claim, call.step));
}

/**
 * A retry from before level 11 does not say what it releases. But its plan was refused unless the request had asked
 * for every repeat, so it releases all that it has not inherited.
 */
function releases(run: Member, claim: Claim, via: string | undefined): boolean {
  const isManualRetry = run.retryOf !== null && (run.isUndo || !run.above);
  if (!isManualRetry || run.number <= claim.holder.number) return false;
  if (!run.releases) return claim.wall < run.createdWall;
  const { batch, steps } = run.releases;
  return claim.batch <= batch && (!steps || (via !== undefined && steps.includes(via)));
}
