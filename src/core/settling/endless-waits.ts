// Refuses a task's wait for a job that cannot start until that task has ended (F14).

import { refuse, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { heldKeyOf, keyBlockerOf, keyOwnersOf } from "./held-keys.ts";
import { holderAheadOf } from "./key-sharing.ts";
import { isLeftRunning, jobsAbove } from "./settled.ts";
import { awaitedUndoIn } from "./successors.ts";

export function checkEndlessWait(state: State, waiter: Job, awaited: Job): Refusal | undefined {
  if (awaited.ended !== "") return undefined;
  if (isBehindUndo(state, waiter, awaited)) {
    const message = `Job ${awaited.id} cannot start until this undo has ended, so the wait would never end.`;
    return refuse("cannot_wait", message, { hint: "Enqueue the job, and do not wait for it." });
  }
  const holder = keyBlockerOf(state, awaited) ?? holderAheadOf(state, awaited);
  if (!holder || !keyOwnersOf(state, waiter).includes(holder)) return undefined;
  const message = `Job ${awaited.id} needs the key ${JSON.stringify(heldKeyOf(holder.spec))}, which is held until this task has ended, so the wait would never end.`;
  return refuse("cannot_wait", message, {
    hint: "Run it as a child with `ctx.invoke`, or do not wait for it.",
  });
}

/** Whether the waiter is an undo that blocks the awaited job (F12), or a descendant of one. */
function isBehindUndo(state: State, waiter: Job, awaited: Job): boolean {
  let isInUndo = false;
  let below = waiter;
  for (const job of jobsAbove(state, waiter.spec)) {
    if (isLeftRunning(below, job)) return false;
    isInUndo ||= below.spec.undoOf !== undefined && below.ended === "";
    const mayBlock = isInUndo && awaited.waitsFor.has(job.number);
    if (mayBlock && awaitedUndoIn(state, awaited, job)) return true;
    below = job;
  }
  return false;
}
