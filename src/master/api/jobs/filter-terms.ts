// Prepares the terms of a filter on jobs, and divides them between the archive and the state.

import { fieldIs, holds, type Term } from "../../../protocol/filter.ts";
import { endStates, isEndState, jobPhases, jobStates } from "../../../protocol/model.ts";
import type { JobPhase, JobState } from "../../../protocol/model.ts";
import { checkErrorGroup } from "../../storage/archive/job-summaries.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, readJob } from "./lookup.ts";

export const liveStates = jobStates.filter((state) => !isEndState(state));

export const wholeId = /^[0-9a-f]{16}$/;

/**
 * Brings `parent`, `undoOf`, `child`, `retried` and `replaced` into the form that the archive indexes.
 * @throws SkeinError `not_found` or `ambiguous` for a prefix that does not name one job
 */
export async function resolveTerms(context: ApiContext, terms: readonly Term[]): Promise<Term[]> {
  const resolved: Term[] = [];
  for (const term of terms) {
    if (term.kind === "is" && term.field === "error") term.values.forEach(checkErrorGroup);
    if (term.kind === "is" && (term.field === "parent" || term.field === "undoOf")) {
      const values = await Promise.all(term.values.map((ref) => idOf(context, ref)));
      resolved.push({ ...term, values });
    } else if (["child", "retried", "replaced"].includes(term.field)) {
      const isTrue = fieldIs(term.field, "true");
      if (!holds([term], () => "false")) resolved.push(isTrue);
      if (!holds([term], () => "true")) resolved.push({ ...isTrue, not: true });
    } else resolved.push(term);
  }
  return resolved;
}

/** A whole id is not looked up, because the archive may have children whose parent it has pruned. */
async function idOf(context: ApiContext, ref: string): Promise<string> {
  if (wholeId.test(ref)) return ref;
  const id = (job: { readonly id: string }) => job.id;
  return readJob(context, await findJob(context, ref), id, id);
}

/**
 * Splits a filter into the states that it allows and its remaining terms. A `state` term that names a phase allows
 * all unfinished states, and so it also remains.
 */
export function splitStates(
  all: readonly Term[],
  only: readonly JobState[],
): { readonly terms: readonly Term[]; readonly states: readonly JobState[] } {
  const onState = all.filter(({ field }) => field === "state");
  const onPhase = onState.filter((term) => names(term, jobPhases));
  const allows = (term: Term, state: JobState) =>
    (onPhase.includes(term) && !isEndState(state)) || holds([term], () => stateWords(state));
  return {
    terms: all.filter((term) => term.field !== "state" || onPhase.includes(term)),
    states: only.filter((state) => onState.every((term) => allows(term, state))),
  };
}

export function names(term: Term, words: readonly string[]): boolean {
  return term.kind === "is" && term.values.some((value) => words.includes(value));
}

/** The values of `state:` that match a job. `running` and `open` mean the phase, because that is what a list shows. */
export function stateWords(state: JobState, phase?: JobPhase): string[] {
  if (isEndState(state)) return [state];
  return ["unfinished", ...(phase ? [phase] : []), ...(state === "waiting" ? [state] : [])];
}

/**
 * The part of a filter that applies to ended jobs. Only the state has open questions and phases. An ended job has
 * neither, so terms on those fields are evaluated here, and match either all ended jobs or none.
 */
export function ofArchive(terms: readonly Term[], states: readonly JobState[]) {
  const onLive = terms.filter(({ field }) => field === "asks" || field === "phase");
  const mayBeEnded = holds(onLive, (field) => (field === "asks" ? "false" : undefined));
  return {
    terms: terms.filter((term) => term.field !== "state" && !onLive.includes(term)),
    states: endStates.filter((state) => states.includes(state) && mayBeEnded),
  };
}
