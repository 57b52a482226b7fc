// Keeps exposed jobs from beginning steps with `once`, and wakes them after the acknowledgement (X31).
//
// The leader records `withheld` in place of `started`, and the slot then treats the step like a wait. A member of a gang
// cannot wait. So its request is refused with `archive_gone`, which ends its attempt without a charge. An undo whose job
// exists already waits in the same way.

import { endReasons } from "../../protocol/model.ts";
import { isStart, releaseRecord, undoWithheld, type StepAsk } from "../../protocol/model/steps.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import type { CheckedItem } from "../data/absent.ts";
import { lossWaitText } from "../explain/losses.ts";
import { present } from "../invariants.ts";
import { refuse, type Refusal } from "../refusal.ts";
import { parseError } from "../jobs/parse-error.ts";
import type { Job, State } from "../state.ts";
import { stepsOf } from "../steps/steps.ts";
import { emit, type Turn } from "../turn.ts";
import { blockingLoss, lossBlockingUndo } from "./exposure.ts";
import { withheldOf, type Loss } from "./loss.ts";

const releasesPerTurn = 1_000;

interface Screened {
  readonly ok: true;
  /** The asks that remain to be decided. */
  readonly asks: readonly StepAsk[];
}

/** Removes the starts that must wait from a request, and records them as withheld. */
export function withholdStarts(
  turn: Turn,
  job: Job,
  task: number,
  asks: readonly StepAsk[],
): Screened | Refusal {
  const loss = blockingLoss(turn.state, job);
  if (!loss) return { ok: true, asks };
  const starts = asks.filter(mustWait);
  if (starts.length > 0) reportLoss(turn, loss);
  withhold(turn, job, task, starts);
  // The members of a gang cannot be suspended, so its round ends instead.
  const mayWait = starts.every((ask) => "mayWait" in ask && !job.gang);
  return mayWait ? { ok: true, asks: asks.filter((ask) => !mustWait(ask)) } : refusalFor(loss);
}

/** Dropping the tries of a withdrawn step asserts that it has had no effect, but one of them may have run in the lost batches. */
function mustWait(ask: StepAsk): boolean {
  return isStart(ask) || (ask.type === "dropped" && ask.mayWait === true);
}

function withhold(turn: Turn, job: Job, task: number, steps: readonly { name: string }[]): void {
  const known = new Set(withheldOf(turn.state, job.number, task)?.steps);
  const records = steps.flatMap(({ name }): StepRecord[] =>
    known.has(name) ? [] : [{ type: "withheld", name, value: "" }],
  );
  if (records.length > 0) record(turn, job.number, task, records);
}

/** These records belong to no request, so a refused start that is sent again is decided again. */
function record(turn: Turn, job: number, task: number, records: readonly StepRecord[]): void {
  const unasked = { attempt: 0, request: 0, payloads: [], blobs: [] };
  emit(turn, { kind: "stepsAdded", v: 4, job, task, records, ...unasked });
}

function refusalFor(loss: Loss): Refusal {
  return refuse("archive_gone", `The task waits for ${lossWaitText(loss)}.`, {
    hint: "It continues automatically afterward.",
  });
}

/** Refuses to let the attempt of an undo begin. */
export function checkUndoMayRun(state: State, undo: Job): Refusal | undefined {
  const loss = lossBlockingUndo(state, undo);
  return loss && refusalFor(loss);
}

/** Turns the end of a current attempt that one of these refusals has caused into a suspension. */
export function heedRefusal(turn: Turn, job: Job, item: CheckedItem): CheckedItem {
  const { state } = turn;
  const { lacked, ...end } = item;
  const { task } = item;
  if (job.gang || job.stopping || lacked) return item;
  const loss = job.spec.undoOf && blockingLoss(state, job);
  if (loss && (lossBlockingUndo(state, job) || parseError(item.value).name === undoWithheld.name)) {
    reportLoss(turn, loss);
    withhold(turn, job, task, [{ name: "" }]);
  }
  if (!withheldOf(state, job.number, task)) return item;
  const suspension = { seen: stepsOf(job, task)?.count ?? 0 };
  return { ...end, code: endReasons.suspended.code, suspension };
}

/** Begins the trouble of a restore, and wakes the tasks that no loss blocks anymore. */
export function reviewLosses(turn: Turn): void {
  const { state } = turn;
  const { losses } = state;
  for (const loss of losses.known) if (loss.hadOnceTasks) reportLoss(turn, loss);
  let left = releasesPerTurn;
  for (const { job, task } of losses.withheld.values()) {
    if (blockingLoss(state, present(state.jobs.peek(job), "a withheld job"))) continue;
    if (left-- === 0) return;
    record(turn, job, task, [releaseRecord]);
  }
  losses.needsReview = false;
}

/** Call this before a loss holds anything back, so that nothing waits without a trouble. */
export function reportLoss(turn: Turn, { unreported }: Loss): void {
  if (!unreported) return;
  emit(turn, { kind: "troubleSet", v: 2, ...unreported, since: turn.wall, until: null });
}
