// A reader's position in the stream of a task. As text, it is JOB.TASK.ATTEMPT.OFFSET, followed by any number of .STEP.

import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";

export interface StreamCursor {
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  /** The position in that attempt's log. It is infinite once all of the log has been read. */
  readonly offset: number;
  /**
   * The steps of the reader's latest values in this attempt, oldest first. "" stands for no step. The values may have
   * been lost with their worker before they were pushed, and then only this list shows that the reader needs a `reset`.
   */
  readonly steps: readonly string[];
  /** The reader has values of more steps in this attempt than `steps` names. */
  readonly omitsSteps?: boolean;
  /** The reader may have values from an earlier attempt whose steps neither a cursor nor a log has named. */
  readonly hasUnknownSteps?: boolean;
}

/** Every item carries a cursor, so it cannot name all steps. */
const stepsMax = 8;

/** These markers stand in the position of a step's name. No encoded name can equal them. */
const marks = { omitsSteps: "-", hasUnknownSteps: "_" };

/** Follows the cursor in the id of the event `end`. A tick may have the same position, but its reader still needs that event. */
export const finalSuffix = ".done";

const pattern =
  /^([0-9a-f]{16})\.(\d{1,10})\.([1-9]\d{0,9})\.(\d{1,15}|end)((?:\.s[\w-]{0,1024})*)(?:\.done)?$/;

/** The cursor after a value of this step. Together, its steps are no longer than one name may be. */
export function withStep(cursor: StreamCursor, step: string): StreamCursor {
  if (cursor.steps.at(-1) === step) return cursor;
  const others = cursor.steps.filter((other) => other !== step);
  const kept = others.slice(1 - stepsMax);
  const room = limits.stepNameCharsMax - step.length;
  while (kept.length > 0 && kept.join("").length > room) kept.shift();
  return {
    ...cursor,
    steps: [...kept, step],
    ...(kept.length < others.length && { omitsSteps: true }),
  };
}

export function cursorText(cursor: StreamCursor): string {
  const { job, task, attempt, offset, steps } = cursor;
  const names = steps.map((step) => `.s${Buffer.from(step).toString("base64url")}`);
  if (cursor.omitsSteps) names.unshift(`.s${marks.omitsSteps}`);
  if (cursor.hasUnknownSteps) names.unshift(`.s${marks.hasUnknownSteps}`);
  return `${job}.${task}.${attempt}.${offset === Infinity ? "end" : offset}${names.join("")}`;
}

/** @throws SkeinError `bad_request` */
export function parseCursor(text: string): StreamCursor {
  const [, job, task, attempt, offset, names = ""] = pattern.exec(text) ?? [];
  if (job === undefined)
    throw badCursor(`${JSON.stringify(text.slice(0, 60))} is not a valid cursor.`);
  const words = names.split(".s").slice(1);
  const steps = words.filter((word) => !Object.values(marks).includes(word)).slice(-stepsMax);
  return {
    job,
    task: Number(task),
    attempt: Number(attempt),
    offset: offset === "end" ? Infinity : Number(offset),
    steps: steps.map((step) => Buffer.from(step, "base64url").toString()),
    omitsSteps: words.includes(marks.omitsSteps),
    hasUnknownSteps: words.includes(marks.hasUnknownSteps),
  };
}

export function badCursor(message: string): SkeinError {
  return new SkeinError("bad_request", message, {
    hint: "Pass the cursor of an item of this stream, or none to read it from the beginning.",
  });
}
