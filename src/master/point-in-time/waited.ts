// Finds what a task waited for before its last attempt started (X10). The journal records no reasons, so this samples the
// state at evenly spaced times during the wait. Each sample represents an equal share of the wait.

import { attemptOf, isEnded, stateOf } from "../../core/columns.ts";
import { endOfMember } from "../../core/gangs/ends.ts";
import { partOf } from "../../core/parts.ts";
import type { Job, State } from "../../core/state.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { taskState } from "../../protocol/model.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import type { HistoricalStates } from "./historical-states.ts";
import type { Span, Waited, WaitedQuestion } from "./questions.ts";
import { waitReason, type WaitReason } from "./wait-reason.ts";

type Reader = Pick<HistoricalStates, "at">;

const noLeader = { rule: "leader", text: "for a leader to be elected" };
const forgotten = { rule: "unknown", text: "for reasons that the history no longer shows" };

export async function explainWait(states: Reader, question: WaitedQuestion): Promise<Waited> {
  const whole = await wholeWait(states, question);
  const spans = whole ? without(whole, question.runs) : [];
  const share = spans.reduce((sum, { from, to }) => sum + to - from, 0) / pastLimits.waitedMoments;
  const seen: WaitReason[] = [];
  for (const wall of middlesOf(spans, share)) {
    const reason = await reasonAt(states, question, wall);
    if (reason) seen.push(reason);
  }
  const reasons = addedUp(seen, share);
  return { ms: reasons.reduce((sum, { ms }) => sum + ms, 0), reasons };
}

/** From the task's submit to the assignment of its last attempt, or to `until` if it still waited then. */
async function wholeWait(states: Reader, question: WaitedQuestion): Promise<Span | undefined> {
  const { task, until } = question;
  // Once the task has ended, the state no longer shows whether it ran or waited.
  const { state } = await states.at({ wall: until - 1 });
  const job = jobWith(state, question);
  if (!job) return undefined;
  // The tasks of an open job come in parts, which may be days apart.
  const later = (partOf(job, task)?.createdTime ?? job.createdTime) - job.createdTime;
  const from = job.createdWall + later;
  const fence = job.tasks.run?.fence[task] ?? 0;
  if (!hasStarted(job, task) || fence === 0) return { from, to: until };
  // The state has the assignment in cluster time, which pauses while no master leads. Its batch has the wall-clock time.
  return { from, to: (await states.at({ index: fence })).wall };
}

function jobWith(state: State, { job: id, task }: WaitedQuestion): Job | undefined {
  const job = state.jobs.get(state.jobNumbers.get(id) ?? 0);
  return job && task < job.tasks.count ? job : undefined;
}

function hasStarted(job: Job, task: number): boolean {
  const byte = stateOf(job.tasks, task);
  if (isEnded(job.tasks, task)) return attemptOf(job.tasks, task) > 0;
  return byte === taskState.assigned || endOfMember(job, task) !== undefined;
}

/** The pieces of a span that lie outside all runs, in order. */
function without(whole: Span, runs: readonly Span[]): Span[] {
  const pieces: Span[] = [];
  let { from } = whole;
  for (const run of runs.toSorted((a, b) => a.from - b.from)) {
    pieces.push({ from, to: Math.min(run.from, whole.to) });
    from = Math.max(from, run.to);
  }
  return [...pieces, { from, to: whole.to }].filter((piece) => piece.to > piece.from);
}

/** The middle of each share, as if the spans followed each other without a gap. */
function* middlesOf(spans: readonly Span[], share: number): Generator<number> {
  let next = share / 2;
  for (const { from, to } of spans) {
    for (; next < to - from; next += share) yield from + Math.floor(next);
    next -= to - from;
  }
}

/** Returns undefined if the task did not wait at that point in time. */
async function reasonAt(
  states: Reader,
  question: WaitedQuestion,
  wall: number,
): Promise<WaitReason | undefined> {
  try {
    const { state, time, asOf } = await states.at({ wall });
    const job = jobWith(state, question);
    if (!job || hasStarted(job, question.task) || isEnded(job.tasks, question.task))
      return undefined;
    return asOf.silentUntil === undefined ? waitReason(state, job, question.task, time) : noLeader;
  } catch (error) {
    // The end of the wait is known, so its length is, too.
    if (error instanceof SkeinError && error.code === "history_gone") return forgotten;
    throw error;
  }
}

/** One reason for each rule, in the order in which they first applied, with the text that it had most often. */
function addedUp(seen: readonly WaitReason[], share: number): Waited["reasons"] {
  const rounded = (count: number) => Math.round(count * share);
  let before = 0;
  return [...new Set(seen.map(({ rule }) => rule))]
    .map((rule) => {
      const texts = seen.filter((one) => one.rule === rule).map(({ text }) => text);
      const times = (text: string) => texts.filter((one) => one === text).length;
      const text = texts.reduce((most, one) => (times(one) > times(most) ? one : most));
      // Rounding the running sum keeps the total exact.
      const ms = rounded(before + texts.length) - rounded(before);
      before += texts.length;
      return { rule, text, ms };
    })
    .filter(({ ms }) => ms > 0);
}
