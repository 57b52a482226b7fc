// Sends a result to the worker: short ones in rows, up to 64 KiB in a message, larger ones as files (W11).

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { RunnerAttempt, Runner } from "./slot-runner.ts";
import { errorJson, toTaskError } from "../shared/task-errors.ts";
import { pipeBytesMax } from "../shared/wire.ts";

/** A slot is started in its own folder; user code may change directory later. */
export const slotFolder = process.cwd();

/** Ends an attempt with a result that is JSON already. */
export function endWithText(runner: Runner, attempt: RunnerAttempt, text: string): void {
  if (text.length * 3 <= limits.inlineBytesMax) return runner.end(attempt, 0, text);
  const size = Buffer.byteLength(text);
  if (size <= limits.inlineBytesMax) return runner.end(attempt, 0, text);
  if (size > limits.payloadBytesMax) return endTooLarge(runner, attempt, `${size} bytes`);
  if (size <= pipeBytesMax) return runner.endWithValue(attempt, { bytes: Buffer.from(text) });
  const file = join(slotFolder, `result-${attempt.seq}`);
  try {
    writeFileSync(file, text);
  } catch (error) {
    const problem = new Error(`the result could not be written to ${file}`, { cause: error });
    return runner.end(attempt, endReasons.error.code, errorJson(toTaskError(problem)));
  }
  runner.endWithValue(attempt, { file });
}

export function endTooLarge(runner: Runner, attempt: RunnerAttempt, size: string): void {
  const most = Math.floor(limits.payloadBytesMax / 1_048_576);
  const message = `the result has ${size}, more than the ${most} MiB allowed: split the task`;
  runner.end(attempt, endReasons.tooLarge.code, errorJson({ name: "ResultTooLarge", message }));
}

/** Writes the result of a task that has no codec, as the version that built it expects. */
export function serialise(result: unknown): string {
  if (result instanceof Map || result instanceof Set) {
    throw new TypeError(`it is a ${result.constructor.name}, which JSON would make empty`);
  }
  const text = JSON.stringify(result) as string | undefined;
  if (text === undefined) throw new TypeError(`it is a ${typeof result}`);
  return text;
}
