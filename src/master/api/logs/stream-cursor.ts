// A reader's position in the stream of a task. As text, it is JOB.TASK.ATTEMPT.OFFSET, and optionally .STEP.

import { SkeinError } from "../../../protocol/errors.ts";

export interface StreamCursor {
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  /** The position in that attempt's log. It is infinite once all of the log has been read. */
  readonly offset: number;
  /**
   * The step of the reader's last value in this attempt, or "" if that had none. The value may have died with its
   * worker before it was pushed, and then nothing else shows that the reader needs a `reset`.
   */
  readonly step?: string | undefined;
}

const pattern =
  /^([0-9a-f]{16})\.(\d{1,10})\.([1-9]\d{0,9})\.(\d{1,15}|end)(?:\.s([\w-]{0,1024}))?$/;

export function cursorText({ job, task, attempt, offset, step }: StreamCursor): string {
  const text = `${job}.${task}.${attempt}.${offset === Infinity ? "end" : offset}`;
  return step === undefined ? text : `${text}.s${Buffer.from(step).toString("base64url")}`;
}

/** @throws SkeinError `bad_request` */
export function parseCursor(text: string): StreamCursor {
  const [, job, task, attempt, offset, step] = pattern.exec(text) ?? [];
  if (job === undefined)
    throw badCursor(`${JSON.stringify(text.slice(0, 60))} is not a valid cursor.`);
  return {
    job,
    task: Number(task),
    attempt: Number(attempt),
    offset: offset === "end" ? Infinity : Number(offset),
    step: step && Buffer.from(step, "base64url").toString(),
  };
}

export function badCursor(message: string): SkeinError {
  return new SkeinError("bad_request", message, {
    hint: "Pass the cursor of an item of this stream, or none to read it from the beginning.",
  });
}
