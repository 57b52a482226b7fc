// Applies the entries of flows.

import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { pinByChild } from "../apps/pins.ts";
import { settleBatches } from "../batching/settle.ts";
import { bytesPerChild, isEnded, workerOf } from "../columns.ts";
import { noteRetirable } from "../jobs/end-job.ts";
import { rememberKey } from "../jobs/keys.ts";
import type { Effect } from "../effect.ts";
import { jobNumbered, present } from "../invariants.ts";
import { beginIntervals } from "./checkpoints.ts";
import { isHeld } from "./held.ts";
import { updateChild } from "./fold-records.ts";
import { familyOf, flowOf, setChild } from "./families.ts";
import { endWait, startWaiting } from "./sleep.ts";
import type { Job, State } from "../state.ts";
import { noteReady, startHold, endHold } from "../tasks.ts";
import { addTimer } from "../timers.ts";
import type { HeldRetried, Held, ChildAdded, ChildrenLeft } from "./entries.ts";
import type { FlowEntry } from "./entries.ts";
import { roomForCall, type Family } from "./flow.ts";
import { noteUndoReady } from "../undos/due.ts";

export function applyFlow(state: State, entry: FlowEntry, effects: Effect[]): void {
  if (entry.kind === "keyNoted") return rememberKey(state, entry.key, entry.job, entry.skipped);
  const job = present(state.jobs.get(entry.job), `job ${entry.job}`);
  state.touched.jobs.add(job.number);
  if (entry.kind === "asking") return applyHeld(state, job, entry);
  if (entry.kind === "answered") return applyHeldRetried(state, job, entry);
  const family = familyOf(job, entry.task);
  switch (entry.kind) {
    case "childAdded":
      return applyChildAdded(state, job, family, entry);
    case "claimed": {
      if (entry.first !== undefined) {
        const change = { attempt: entry.attempt, reused: entry.child };
        return void updateChild(job, family, { first: entry.first }, change);
      }
      const before = present(family.children.get(entry.child), `child ${entry.child}`);
      return setChild(job, family, entry.child, { ...before, attempt: entry.attempt });
    }
    case "lent":
      return startWaiting(state, job, { family, child: entry.child }, effects);
    case "roomAwaited":
      return (entry.on ? startWaiting : endWait)(
        state,
        job,
        { family, child: roomForCall },
        effects,
      );
    case "startedOver": {
      const { task: first, attempt } = entry;
      const [worker, reason] = [workerOf(job.tasks, first), endReasons.startsOver.code];
      family.startedOver = attempt;
      effects.push({ kind: "cancel", worker, job: job.number, first, count: 1, attempt, reason });
      return;
    }
    case "childrenLeft":
      return applyChildrenLeft(state, job, family, entry);
  }
}

function applyChildAdded(state: State, job: Job, family: Family, entry: ChildAdded): void {
  const { child, body, inParts, attempt } = entry;
  const { firstRun: first, retryOf } = jobNumbered(state, child).spec;
  const own = state.jobNumbers.get(retryOf ?? "");
  const earlier = first && updateChild(job, family, { first, own }, { continuedBy: child });
  beginIntervals(state, job, family);
  const interval = family.checkpoints?.count;
  const birth = { born: attempt, reused: 0, ...(interval && { interval }) };
  const { reused: _reused, ...identity } = earlier || birth;
  setChild(job, family, child, { body, ...identity, inParts, attempt });
  flowOf(job).children++;
  pinByChild(state, job, family.task);
  state.bytes += bytesPerChild;
  // A child without tasks has ended already.
  noteRetirable(state, state.jobs.get(child));
}

function applyChildrenLeft(state: State, job: Job, family: Family, entry: ChildrenLeft): void {
  for (const child of entry.children) {
    setChild(job, family, child);
    const left = state.jobs.ifUnpacked(child);
    if (left) state.rested.delete(left);
    noteRetirable(state, left);
  }
  state.bytes -= entry.children.length * bytesPerChild;
  if (family.children.size > 0 || !isEnded(job.tasks, family.task)) return;
  flowOf(job).families.delete(family.task);
  state.bytes -= (family.inherited?.size ?? 0) * bytesPerChild;
  state.orphans.delete(family);
  noteUndoReady(state, job, family.task);
  noteRetirable(state, job);
}

function applyHeld(state: State, job: Job, { first, count, reason }: Held): void {
  const flow = flowOf(job);
  if (flow.held === 0) {
    flow.heldUntil = state.time + limits.heldTaskMs;
    flow.heldUntilWall = state.wall + limits.heldTaskMs;
    addTimer(state.timers, { at: flow.heldUntil, kind: "held", job: job.number, first: 0 });
  }
  for (let task = first; task < first + count; task++) startHold(state, job, task, reason);
  settleBatches(state);
}

function applyHeldRetried(state: State, job: Job, { first, count }: HeldRetried): void {
  const { queuedMs } = job.spec.timeouts;
  for (let task = first; task < first + count; task++) {
    if (!isHeld(job, task)) continue;
    endHold(state, job, task);
    if (queuedMs > 0) noteReady(state, job, task, 1);
  }
  if (queuedMs === 0) return;
  // A task that is held because of its queue timeout has used up its timer.
  for (const part of job.parts) {
    const from = Math.max(first, part.first);
    const over = Math.min(first + count, part.first + part.count);
    if (from >= over) continue;
    const range = { job: job.number, first: from, count: over - from };
    addTimer(state.timers, { at: state.time + queuedMs, kind: "queued", ...range });
  }
}
