// The sentences about jobs that wait for a predecessor's undo, or for an ordered key.

import { shortId } from "../../text/format.ts";
import { jobNumbered } from "../invariants.ts";
import { phaseOf } from "../jobs/phases.ts";
import { orderedKeyOf, keyBlockerOf } from "../settling/ordered-keys.ts";
import { holderAheadOf } from "../settling/key-sharing.ts";
import { isSettled } from "../settling/settled.ts";
import { awaitedUndoIn } from "../settling/successors.ts";
import type { Job, State } from "../state.ts";

export function predecessorTexts(state: State, job: Job): string[] {
  return [...job.waitsFor].flatMap((number) => {
    const earlier = jobNumbered(state, number);
    const undoing = earlier.ended !== "" && awaitedUndoIn(state, job, earlier);
    if (!undoing) return [];
    const whose = undoing === earlier ? "" : `${nameOf(undoing)}, a descendant of `;
    return `It is waiting for the undo of ${whose}its predecessor, ${nameOf(earlier)}: ${whyOf(undoing)}`;
  });
}

export function orderedKeyText(state: State, job: Job): string | undefined {
  const blocker = keyBlockerOf(state, job) ?? holderAheadOf(state, job);
  if (!blocker) return undefined;
  const has = blocker.holdsKey ? "is held by" : "goes first to";
  const text = `It is waiting for the key ${JSON.stringify(orderedKeyOf(blocker.spec))}, which ${has} ${nameOf(blocker)}.`;
  const cause = causeIn(state, blocker);
  const doing = phaseOf(cause) ?? "still stopping";
  if (cause === blocker) return `${text} That job is ${doing}: ${whyOf(cause)}`;
  return `${text} That job has ended, but ${nameOf(cause)} runs under its key and is ${doing}: ${whyOf(cause)}`;
}

/** Says why a ready job has no room under its key, if the cause is that only some of the key's jobs hold it. */
export function sharedKeyText(state: State, job: Job): string | undefined {
  const key = orderedKeyOf(job.spec);
  if (key === undefined) return orderedKeyText(state, job);
  return `It is waiting for the running tasks that use the key ${JSON.stringify(key)} without \`hold\`.`;
}

/** The job that keeps this one from being settled. */
function causeIn(state: State, job: Job): Job {
  if (job.ended === "") return job;
  let oldest = Infinity;
  for (const number of state.outstanding.get(job.id) ?? []) {
    if (number > oldest) continue;
    if (state.jobs.isPacked(number) || !isSettled(state, jobNumbered(state, number)))
      oldest = number;
  }
  return oldest === Infinity ? job : causeIn(state, jobNumbered(state, oldest));
}

function nameOf({ id, spec }: Job): string {
  return `job ${id} (${spec.task})`;
}

function whyOf({ id }: Job): string {
  return `skein why ${shortId(id)}`;
}
