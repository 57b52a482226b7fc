// Keeps the running attempts of a queue from beginning steps with `once` during a commit loss, and wakes them afterward (X31).
//
// The leader records `withheld` in place of `started`, and the slot then treats the step like a wait. A member of a gang
// cannot wait. So its request is refused with `archive_gone`, which ends its attempt without a charge.

import { isRelease, isStart, releaseRecord } from "../../protocol/model/steps.ts";
import type { StepAsk, StepRecord } from "../../protocol/model/steps.ts";
import { lostCommitsWaitText } from "../explain/lost-commits.ts";
import { present } from "../invariants.ts";
import { unpackLimit } from "../packing/spill.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { noteWithheld } from "../steps/once.ts";
import type { StepsAdded } from "../steps/steps.ts";
import { emit, type Turn } from "../turn.ts";
import { openLoss } from "./exposure.ts";
import { withheldKey, withheldOf, type CommitLoss } from "./commit-loss.ts";

const releasesPerTurn = 1_000;

/** Records the starts that must wait as withheld, and returns the asks that remain to be decided. */
export function withholdStarts(
  turn: Turn,
  job: Job,
  task: number,
  asks: readonly StepAsk[],
): Answer<{ asks: readonly StepAsk[] }> {
  const loss = openLoss(turn.state, job.spec.queue);
  if (!loss) return { ok: true, asks };
  const starts = asks.filter(isStart);
  const known = new Set(withheldOf(turn.state, job.number, task)?.steps);
  const records = starts.flatMap(({ name }): StepRecord[] =>
    known.has(name) ? [] : [{ type: "withheld", name, value: "" }],
  );
  if (records.length > 0) record(turn, job.number, task, records);
  const mayWait = starts.every((ask) => "mayWait" in ask && !job.gang);
  return mayWait ? { ok: true, asks: asks.filter((ask) => !isStart(ask)) } : refusalFor(loss);
}

/** These records have no request key, so a start that is resent after a refusal is decided again. */
function record(turn: Turn, job: number, task: number, records: readonly StepRecord[]): void {
  const unasked = { attempt: 0, request: 0, payloads: [], blobs: [] };
  emit(turn, { kind: "stepsAdded", v: 4, job, task, records, ...unasked });
}

export function refusalFor(loss: CommitLoss): Refusal {
  return refuse("archive_gone", `The task waits for ${lostCommitsWaitText(loss)}.`, {
    hint: "It continues automatically afterward.",
  });
}

export function foldWithheld(state: State, job: Job, { task, records }: StepsAdded): void {
  const { withheld } = state.losses;
  for (const one of records) {
    if (isRelease(one)) withheld.delete(withheldKey(job.number, task));
    if (one.type !== "withheld") continue;
    const steps = [...(withheldOf(state, job.number, task)?.steps ?? []), one.name];
    withheld.set(withheldKey(job.number, task), { job: job.number, task, steps });
    noteWithheld(state, job, one.name);
  }
}

/** Begins the alert of `skein restore`, and wakes the tasks whose queues have been acknowledged. */
export function reviewLostCommits(turn: Turn): void {
  const { state } = turn;
  const { losses } = state;
  reportLostCommits(turn);
  let left = releasesPerTurn;
  const unpackedMax = unpackLimit(state.packing);
  for (const { job, task } of losses.withheld.values()) {
    if (openLoss(state, present(state.jobs.peek(job), "a withheld job").kind.spec.queue)) continue;
    if (left-- === 0 || state.packing.unpackedBytes > unpackedMax) return;
    record(turn, job, task, [releaseRecord]);
  }
  losses.needsReview = false;
}

export function reportLostCommits(turn: Turn): void {
  for (const { unreported } of turn.state.losses.known)
    if (unreported)
      emit(turn, { kind: "troubleSet", v: 2, ...unreported, since: turn.wall, until: null });
}
