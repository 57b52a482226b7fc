// Lets a job with an ordered key wait for the earlier jobs of its task that would have had that key, but predate the
// deploy that added it (F17). Waiting for all of them would stop the task for as long as one of them sleeps.
//
// Only the job whose turn it is waits, and for one earlier job at a time. That is an ordinary entry of its `waitsFor`.
// An earlier job may itself wait for a child in the key's wait queue, so no job waits while its wait queue contains a child.

import { keysOfParts } from "../../protocol/apps/input-keys.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobNumber } from "../../protocol/ids.ts";
import type { Definition } from "../apps/app.ts";
import { lacksKey } from "../apps/lacking-keys.ts";
import type { JobFollows } from "../flows/entries.ts";
import { jobNumbered } from "../invariants.ts";
import { lastToFirst } from "../wait-queue.ts";
import { addDependent, dropDependent } from "../jobs/end-job.ts";
import { setWaitsFor } from "../jobs/phases.ts";
import { mayWrite } from "../masters/level-table.ts";
import { isPacked, wholeJob } from "../packing/scanned.ts";
import { inputsOf } from "../parts.ts";
import type { Job, JobSettings, ScannedJob, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { waitQueueOf, orderedKeyOf, turnOf } from "./ordered-keys.ts";
import { idAbove, outstandingBelow, undoingIn } from "./settled.ts";
import { followsAsUnkeyed } from "./successors.ts";

/** For a new job. One that joins a wait queue is checked when its turn comes. */
export function unkeyedBeforeNew(state: State, spec: JobSettings): JobNumber | undefined {
  const hasWaitQueue = state.orderedKeys.has(orderedKeyOf(spec) ?? "");
  return hasWaitQueue ? undefined : latestUnkeyed(state, spec, state.nextJob);
}

/** Call this when a job is about to take its key. Returns true if it must wait instead. */
export function followUnkeyed(turn: Turn, job: Job): boolean {
  const { state } = turn;
  const earlier = job.holdsKey ? undefined : latestUnkeyed(state, job.spec, job.number);
  const waitQueue = earlier !== undefined && waitQueueOf(state, job);
  if (!waitQueue) return false;
  for (const { spec } of lastToFirst(waitQueue)) if (spec.childOf) return false;
  emit(turn, { kind: "jobFollows", v: 1, job: job.number, earlier, follows: true });
  return true;
}

/** Call this before a child with these settings is checked and created. */
export function unfollowForChild(turn: Turn, child: JobSettings): void {
  const { state } = turn;
  const job = turnOf(state.orderedKeys.get(orderedKeyOf(child) ?? ""));
  for (const earlier of [...(job?.waitsFor ?? [])]) {
    if (job && followsAsUnkeyed(job, jobNumbered(state, earlier)))
      emit(turn, { kind: "jobFollows", v: 1, job: job.number, earlier, follows: false });
  }
}

export function applyJobFollows(state: State, entry: JobFollows): void {
  const [job, earlier] = [jobNumbered(state, entry.job), jobNumbered(state, entry.earlier)];
  const others = [...job.waitsFor].filter((number) => number !== earlier.number);
  (entry.follows ? addDependent : dropDependent)(state, earlier, job);
  setWaitsFor(state, job, entry.follows ? [...others, earlier.number] : others);
  if (!entry.follows) state.wakeChecks.set(job.number, 0);
}

function latestUnkeyed(state: State, spec: JobSettings, before: JobNumber): JobNumber | undefined {
  const definition = spec.code.kind === "app" && state.definitions.get(spec.task);
  if (!definition || !definition.task.concurrency?.hold || idAbove(spec) !== undefined)
    return undefined;
  if (!mayWrite(state, "jobFollows")) return undefined;
  const byKey = (definition.unkeyed ??= findUnkeyed(state, definition));
  const key = orderedKeyOf(spec) ?? "";
  const numbers = byKey.get(key);
  if (!numbers) return undefined;
  const isAwaited = (number = 0) => mayStillAct(state, state.jobs.peek(number));
  while (numbers.length > 0 && !isAwaited(numbers.at(-1))) numbers.pop();
  if (numbers.length === 0) byKey.delete(key);
  return numbers.findLast((number) => number < before && isAwaited(number));
}

/** An undo that is still running could reverse the work of the job with the key. */
function mayStillAct(state: State, job: ScannedJob | undefined): boolean {
  if (!job) return false;
  return isPacked(job) || job.ended === "" || undoingIn(state, job) !== undefined;
}

/** A leader reads the inputs once per definition, and only if the counts of the kinds show such jobs. */
function findUnkeyed(state: State, definition: Definition): Map<string, JobNumber[]> {
  const { task, app } = definition;
  const { byKey: numbered, unnumbered } = state.kinds;
  const inUse = [...numbered.values(), ...unnumbered.values()].filter(({ phases }) =>
    phases.some(Boolean),
  );
  // The counts leave out ended jobs. Those with an undo are among the predecessors.
  for (const jobs of state.predecessors.values()) for (const { kind } of jobs) inUse.push(kind);
  const kinds = new Set(
    [...new Set(inUse)].filter(({ spec }) => {
      if (spec.code.kind !== "app" || spec.task !== task.name) return false;
      return task.keysFrom?.key ? lacksKey(spec, task, app) : !spec.concurrency?.hold;
    }),
  );
  const byKey = new Map<string, JobNumber[]>();
  let left: number = limits.unkeyedInputsMax;
  for (const job of kinds.size > 0 ? state.jobs.scan({ newestFirst: true }) : []) {
    if (!kinds.has(job.kind) || !mayStillAct(state, job)) continue;
    const whole = wholeJob(job);
    // An undo takes over the input of its task.
    const undos = [...outstandingBelow(state, whole)].filter(({ spec }) => spec.undoOf);
    for (const key of new Set(
      [whole, ...undos].flatMap((one) => [...keysFor(definition, one, left)]),
    )) {
      const numbers = byKey.get(key) ?? [];
      numbers.push(job.number);
      byKey.set(key, numbers);
    }
    if ((left -= job.tasks.count) <= 0) break;
  }
  for (const numbers of byKey.values()) numbers.reverse();
  return byKey;
}

/** The keys that the definition would give the job's inputs. A stored input, or one without the field, gives none. */
function keysFor({ task }: Definition, job: Job, inputsMax: number): Set<string> {
  const from = task.keysFrom?.key;
  if (!from) return new Set([task.concurrency?.key ?? ""]);
  const keys = new Set<string>();
  for (let at = 0; at < Math.min(job.tasks.count, inputsMax); at++) {
    const bytes = inputsOf(job, at);
    const found = bytes && keysOfParts({ task: task.name, keysFrom: { key: from } }, [{ bytes }]);
    if (found && !("message" in found) && found.key !== undefined) keys.add(found.key);
  }
  return keys;
}
