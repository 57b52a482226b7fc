// Sends a result to the worker: short ones in rows, up to 64 KiB in a message, larger ones as files (W11).
// A slot without a folder sends those in messages too.

import { writeFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { orElse } from "../../../lib/untrusted.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import { codecMark } from "../../../values/codec.ts";
import { isRetryAfter } from "../../../options/retry-after.ts";
import { unusableResultWarning, unusableText } from "../../../values/unusable.ts";
import { isTooLong } from "../../../values/bad-value.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { filesIn } from "../../../protocol/lines.ts";
import { endReasons, type TaskError } from "../../../protocol/model.ts";
import { processMask } from "../../secrets/process-secrets.ts";
import { whyNotStored } from "../../outcomes/returned-value.ts";
import { mayPass, whenRoom } from "./disk-room.ts";
import type { SlotScope, TaskDefinition } from "./slot-scope.ts";
import { type AttemptHost, type RunnerAttempt, warn } from "./slot-attempt.ts";
import { errorFields } from "../../outcomes/error-fields.ts";
import { errorJson, isFinalError, toTaskError } from "../../outcomes/task-errors.ts";
import type { SlotJob } from "../common/wire.ts";
import { pipeBytesMax, type SlotValue } from "../common/wire.ts";
import type { StepVerdict } from "../../steps/step-port.ts";

/** No File tag is shorter, so most results need no search. */
const fileTagChars = 100;
const encodeOptions = { errorMask: () => processMask("error") };

/** Why a result cannot be stored. `error` is what a task fails with if its result is required. */
export interface Refusal extends Failure {
  readonly why: string;
}

/** Returns the JSON of what a function has returned. Never throws. */
export function encodeResult(
  task: TaskDefinition,
  result: unknown,
  scope: SlotScope,
): string | Refusal {
  try {
    return encodeFor(task, result ?? null);
  } catch (thrown) {
    if (orElse(() => isTooLong(thrown), false)) return tooManyBytes(scope, "too long for a string");
    const why = whyNotStored(result, thrown);
    const message = `the result cannot be serialized as JSON: ${why}. Return plain values`;
    return { why, code: endReasons.badResult.code, error: { name: "BadResult", message } };
  }
}

/** A named job or an undo runs for its effects, so it succeeds without its result (Y1). A script's task fails. */
export function endWithoutResult(
  runner: AttemptHost,
  attempt: RunnerAttempt,
  { why, code, error }: Refusal,
): void {
  const { scope } = runner;
  if (!scope.app && undoneName(attempt.job.name) === undefined)
    return runner.end(attempt, code, errorJson(error));
  warn(runner, attempt, unusableResultWarning(why));
  runner.end(attempt, endReasons.succeeded.code, unusableText(why));
}

/** Ends an attempt with a result that is JSON already. */
export function endWithText(runner: AttemptHost, attempt: RunnerAttempt, text: string): void {
  if (text.length >= fileTagChars && text.includes('$skein":"File"')) {
    return endWithFiles(runner, attempt, text);
  }
  const fits =
    text.length * 3 <= limits.inlineBytesMax ||
    (text.length <= limits.inlineBytesMax && Buffer.byteLength(text) <= limits.inlineBytesMax);
  if (fits) runner.end(attempt, 0, text);
  else endWithValue(runner, attempt, text, {});
}

/**
 * The JSON is searched for files, because a task of an older program may return them without recognizing them as files.
 */
function endWithFiles(runner: AttemptHost, attempt: RunnerAttempt, text: string): void {
  const names = filesIn(Buffer.from(text)).map(({ hash, size }) => ({ hash, size }));
  const { resultFilesMax } = limits;
  if (names.length <= resultFilesMax) return endWithValue(runner, attempt, text, { names });
  const why = `the result has ${names.length} files, more than the ${resultFilesMax} allowed: store their directory instead`;
  endWithoutResult(runner, attempt, tooLarge(why));
}

function endWithValue(
  runner: AttemptHost,
  attempt: RunnerAttempt,
  text: string,
  files: Pick<SlotValue, "names">,
): void {
  const size = Buffer.byteLength(text);
  const { folder, valueBytesMax } = runner.scope;
  if (size > valueBytesMax)
    return endWithoutResult(runner, attempt, tooManyBytes(runner.scope, `${size} bytes`));
  if (size <= pipeBytesMax || folder === undefined) {
    return runner.endWithValue(attempt, { value: { bytes: Buffer.from(text) }, ...files });
  }
  const file = join(folder, `result-${attempt.seq}`);
  const succeed = () => runner.endWithValue(attempt, { value: { file }, ...files });
  const fail = (cause: unknown) => {
    const problem = new Error(`the result could not be written to ${file}`, { cause });
    runner.end(attempt, endReasons.error.code, errorJson(toTaskError(problem)));
  };
  try {
    writeFileSync(file, text);
  } catch (error) {
    if (!mayPass(error)) return fail(error);
    return void whenRoom(runner.filesOf(attempt), size, () => writeWhole(file, text)).then(
      succeed,
      fail,
    );
  }
  succeed();
}

/**
 * Removes the file on failure, because a partial result must not occupy disk space that another slot is waiting for.
 */
async function writeWhole(file: string, text: string): Promise<void> {
  await writeFile(file, text).catch(async (error: unknown) => {
    await rm(file, { force: true });
    throw error;
  });
}

function tooManyBytes({ valueBytesMax }: SlotScope, size: string): Refusal {
  const most = Math.floor(valueBytesMax / 1_048_576);
  return tooLarge(`the result is ${size}, more than the ${most} MiB allowed: split the task`);
}

function tooLarge(why: string): Refusal {
  return { why, code: endReasons.tooLarge.code, error: { name: "ResultTooLarge", message: why } };
}

/** Writes the value of `ctx.checkpoint` as a result is written. @throws SkeinError `invalid`, `too_large` */
export function encodeSave(
  task: TaskDefinition,
  step: number,
  value: unknown,
  { valueBytesMax, folder }: SlotScope,
): Uint8Array {
  if (!Number.isSafeInteger(step) || step < 0) {
    throw new SkeinError("invalid", "The checkpoint number must be a non-negative integer.", {
      hint: "Call it as ctx.checkpoint(step, value).",
    });
  }
  try {
    const json = Buffer.from(encodeFor(task, value ?? null));
    if (json.length <= valueBytesMax) return json;
  } catch (cause) {
    if (!isTooLong(cause)) {
      const message = `Checkpoint ${step} cannot be saved: ${toTaskError(cause).message}`;
      const hint = "A checkpoint supports the same types as a task result.";
      throw new SkeinError("invalid", message, { cause, hint });
    }
  }
  const message = `Checkpoint ${step} exceeds ${valueBytesMax} bytes as JSON.`;
  const hint = `Store its large parts ${folder === undefined ? "elsewhere" : "with ctx.put()"}.`;
  const error = new SkeinError("too_large", message, { hint });
  throw folder === undefined ? Object.assign(error, { final: true }) : error;
}

/** Writes a result, a step's value or a checkpoint. */
export function encodeFor(task: TaskDefinition, value: unknown): string {
  return task[codecMark]?.encode(value, encodeOptions) ?? serialise(value);
}

/** Writes the result of a task that has no codec, as the version that built it expects. */
export function serialise(result: unknown): string {
  if (result instanceof Map || result instanceof Set) {
    throw new TypeError(`it is a ${result.constructor.name}, which would be serialized as empty`);
  }
  const text = JSON.stringify(result) as string | undefined;
  if (text === undefined) throw new TypeError(`it is a ${typeof result}`);
  return text;
}

export interface Failure {
  readonly code: number;
  readonly error: TaskError;
}

export function failureOf(
  thrown: unknown,
  { finalErrors }: SlotJob,
  scope: SlotScope,
  verdict?: StepVerdict,
): Failure {
  if (verdict instanceof SkeinError)
    return {
      code: endReasons.parked.code,
      error: { ...toTaskError(verdict), ...errorFields(verdict) },
    };
  const isFinal = verdict === "final" || isFinalError(thrown, finalErrors);
  const usual = isFinal ? endReasons.finalError : endReasons.error;
  const { code } = isRetryAfter(thrown) ? endReasons.retryLater : usual;
  const hint = orElse(() => scope.hintFor(thrown), undefined);
  const error = { ...(hint && { hint }), ...toTaskError(thrown), ...errorFields(thrown) };
  // The leader finds `stepRetry` only if it comes first.
  return { code, error: verdict && !isFinal ? { stepRetry: verdict, ...error } : error };
}
