// The sentences about tasks that are suspended.

import { shellOperand } from "../../text/shell/command-line.ts";
import { shortId, timeLeft } from "../../text/format.ts";
import type { Job, State } from "../state.ts";
import { stepsOf, type OpenWait } from "../steps/steps.ts";
import { childText } from "./apps.ts";
import { stepLimitText } from "./call-limits.ts";

const shownMax = 5;

export interface WaitText {
  /** Writes a wall-clock time. The core has no calendar, so without it a sentence says how long is left. */
  readonly timeText?: ((wall: number) => string) | undefined;
}

/** The first steps of a running attempt that wait for a limit. */
export function stepLimitTexts(state: State, job: Job, task: number): string[] {
  const limited = (stepsOf(job, task)?.waits ?? []).filter(({ limit }) => limit);
  return limited
    .slice(0, shownMax)
    .map(({ name, limit }) => stepLimitText(state, name, limit?.charges ?? []));
}

/** One sentence for each of the first open waits. Events come first, because somebody can end such a wait. */
export function waitTexts(state: State, job: Job, task: number, { timeText }: WaitText): string[] {
  const waits = (stepsOf(job, task)?.waits ?? []).toSorted(
    (a, b) => Number(b.type === "wait") - Number(a.type === "wait") || a.time - b.time,
  );
  const until = ({ wall, time }: OpenWait) =>
    timeText ? `until ${timeText(wall)}` : `for another ${timeLeft(time - state.time)}`;
  const target = job.tasks.count > 1 ? `${shortId(job.id)}/${task}` : shortId(job.id);
  const texts = waits.slice(0, shownMax).map((wait) => {
    const name = JSON.stringify(wait.name);
    if (wait.limit) return stepLimitText(state, wait.name, wait.limit.charges);
    if (wait.type === "wait") {
      return `It is waiting for the event ${name} ${until(wait)}. To send it: skein job send ${target} ${shellOperand(wait.name)}`;
    }
    if (wait.type === "sleep") {
      return `It is suspended in step ${name} ${until(wait)}, and has no process.`;
    }
    if (wait.type === "backoff") {
      return `Its step ${name} has failed, and is in a backoff ${until(wait)}. For its error: skein job get ${shortId(job.id)}`;
    }
    const child = state.jobs.get(wait.child);
    const runs = child ? ` The child runs ${childText(state, child)}` : "";
    return `It is suspended in step ${name} until its child finishes, and has no process.${runs}`;
  });
  const more = waits.length - shownMax;
  return more > 0
    ? [...texts, `It has ${more} more waits: skein job get ${shortId(job.id)}`]
    : texts;
}
