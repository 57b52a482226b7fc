// Says that the state is near the limit that the masters' memory sets, what that holds back, and what to do (P7).

import { stateOf } from "../../../core/columns.ts";
import type { Reason } from "../../../core/explain/explain.ts";
import { memoryUse, shareOf } from "../../../core/footprint.ts";
import {
  adviceOn,
  holdsFlowStarts,
  holdsStarts,
  isFirstStart,
  isHeldFlow,
  laggingHook,
  limitText,
} from "../../../core/memory-limits.ts";
import type { Job } from "../../../core/state.ts";
import { isSuspended } from "../../../core/steps/steps.ts";
import type { Turn } from "../../../core/turn.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { limits } from "../../../protocol/limits.ts";
import { taskState } from "../../../protocol/model.ts";
import { raise } from "./raise.ts";

type Sized = Pick<Turn, "state" | "memory">;

const warnShare = 0.7;
/** A request is refused if it would exceed the limit, so a full state stays a little below it. */
const fullShare = 0.95;

const wakesHeld = "Suspended tasks wake once those that are already awake have run.";
const flowsHeld = "New jobs of a task with a backlog start once its suspended jobs have finished.";
const delaysHeld = "Delayed jobs that are due start once the ready ones of their queue have run.";

export function checkMemory(sized: Sized): Alert[] {
  const use = memoryUse(sized.state, sized.memory);
  const share = shareOf(use);
  if (share < warnShare) return [];
  const rejected =
    share < fullShare
      ? `Delayed jobs are rejected from ${limits.delayedShare * 100} %, and other new jobs at 100 %.`
      : "New jobs that do not fit are rejected, and tasks and schedules wait for room.";
  const held = [
    ...(holdsStarts(sized) ? [startsHeld(sized)] : []),
    ...(holdsFlowStarts(sized) ? [flowsHeld] : []),
    ...(sized.state.overdue.length > 0 ? [wakesHeld] : []),
    ...(sized.state.overdueDelays.size > 0 ? [delaysHeld] : []),
  ];
  const text = [fullText(sized), rejected, ...held, adviceOn(sized.state, use)].join(" ");
  const fields = { link: "/masters", size: use.bytes };
  return [raise("MemoryFull", text, share < fullShare ? fields : { ...fields, level: "bad" })];
}

/** The reason that a task waits for the masters' memory, if it does. */
export function memoryReasons(sized: Sized, job: Job, task: number): Reason[] {
  const reason = (held: string) => {
    const advice = adviceOn(sized.state, memoryUse(sized.state, sized.memory));
    return [{ rule: "master memory", text: `${fullText(sized)} ${held} ${advice}`, workers: [] }];
  };
  if (isSuspended(job, task)) return sized.state.overdue.length > 0 ? reason(wakesHeld) : [];
  const isDue = stateOf(job.tasks, task) === taskState.waiting && job.wakeTime <= sized.state.time;
  if (isDue && job.delayMs > 0 && sized.state.overdueDelays.has(job.spec.queue))
    return reason(delaysHeld);
  const isNew = stateOf(job.tasks, task) === taskState.ready && isFirstStart(job) && !job.gang;
  if (isNew && holdsStarts(sized)) return reason(startsHeld(sized));
  return isNew && holdsFlowStarts(sized) && isHeldFlow(sized, job) ? reason(flowsHeld) : [];
}

function startsHeld(sized: Sized): string {
  const hook = laggingHook(sized);
  return hook === undefined
    ? "New jobs start once those that are backing off have been retried."
    : `New jobs start once hook ${hook} has caught up.`;
}

function fullText({ state, memory }: Sized): string {
  const use = memoryUse(state, memory);
  const percent = Math.floor(100 * shareOf(use));
  return `The cluster's memory for queued work is ${percent} % full: ${limitText(use)}.`;
}
