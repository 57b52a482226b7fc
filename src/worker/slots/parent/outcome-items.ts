// Turns a slot's messages into outcomes. Applies verdicts and stores results too large to send inline.

import { delay } from "../../../lib/abort.ts";
import { backoffMs } from "../../../lib/backoff.ts";
import type { Log } from "../../../lib/log.ts";
import type { AttemptUse } from "../../../protocol/compute/use-view.ts";
import { unusableIn, unusableText } from "../../../values/unusable.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  endReason,
  endReasons,
  type StoredPayload,
  type TaskError,
  unstartedCode,
} from "../../../protocol/model.ts";
import { encodeStored, storedBit } from "../../../protocol/outcome-block.ts";
import type { StoreResultOptions } from "../../payloads/results.ts";
import type { TaskFiles } from "../../payloads/task-files.ts";
import type { ResultSource } from "../../payloads/upload.ts";
import type { SlotAttempt, SlotOutcome } from "../executor.ts";
import type { Row } from "../common/rows.ts";
import { errorBytes, toTaskError } from "../../outcomes/task-errors.ts";
import type { SlotValue } from "../common/wire.ts";
import type { SentAttempt, Verdict } from "./attempt-queue.ts";
import { checkedFile } from "./file-answers.ts";
import { removeSlotFile, withSlotFile } from "./slot-folder.ts";
import type { ForgetResults, StoreResult } from "./slot-support.ts";

const storeTriesMax = 5;
const notStoredName = "result_not_stored";

function outcomeItem(
  entry: Pick<SentAttempt, "given" | "logBytes"> & Partial<SentAttempt>,
  code: number,
  micros: number,
  value: Uint8Array,
): SlotOutcome {
  const { given, logBytes, used, named } = entry;
  const item = { task: given.task, attempt: given.attempt, code, micros, logBytes, value, given };
  const isMeasured = used ?? (code === endReasons.outOfMemory.code && entry.watchedBytes);
  if (!isMeasured && !named) return item;
  return { ...item, facts: { ...(isMeasured && { use: useOf(entry) }), ...(named && { named }) } };
}

/** A task can write to its slot's pipe, and the leader would refuse a whole report for one bad number. */
function useOf({ used, watchedBytes = 0, verdict, job }: Partial<SentAttempt>): AttemptUse {
  const whole = (n: unknown) => (typeof n === "number" && n < 2 ** 53 ? Math.round(n) : -1);
  const [runMs, cpuMs] = [whole(used?.runMs), whole(used?.cpuMs)];
  const peakBytes = Math.max(whole(used?.peakBytes), watchedBytes);
  // A killed shell does not wait for its children, so their time is lost.
  const isCut = verdict !== undefined && job?.code.kind === "command";
  return {
    ...(runMs > 0 && cpuMs >= 0 && !isCut && { runMs, cpuMs }),
    ...(peakBytes > 0 && { peakBytes }),
  };
}

export function errorItem(
  entry: SentAttempt,
  code: number,
  error: TaskError,
  micros = 0,
): SlotOutcome {
  return outcomeItem(entry, code, micros, errorBytes(error));
}

/** For an attempt that is cancelled before the process has it. */
export function unstartedItem(given: SlotAttempt, code: number): SlotOutcome {
  const { name, text } = endReason(code);
  const value = errorBytes({ name, message: `${text}; it had not started` });
  return outcomeItem({ given, logBytes: 0 }, unstartedCode(code), 0, value);
}

export function verdictItem(
  entry: SentAttempt,
  { code, reason, hash, error: uncaught }: Verdict,
  micros = 0,
): SlotOutcome {
  const error = uncaught ?? {
    name: endReason(code).name,
    message: reason,
    ...(hash !== undefined && { hash }),
  };
  return errorItem(entry, code, error, micros);
}

/** A verdict overrides the process's outcome, except that a success beats a timeout or a cancel. */
export function rowItem(entry: SentAttempt, row: Row): SlotOutcome {
  const { verdict } = entry;
  if (verdict && (verdict.hash ?? verdict.error) !== undefined)
    return verdictItem(entry, verdict, row.micros);
  if (!verdict || row.code === verdict.code || (row.code === 0 && !verdict.overSuccess)) {
    const why = row.code === 0 && !entry.job.isResultOptional ? unusableIn(row.value) : undefined;
    if (why !== undefined) return badResultItem(entry, why, row.micros);
    // A process reports no run time only for an attempt that it has not started.
    const code = verdict && row.micros === 0 ? unstartedCode(row.code) : row.code;
    return outcomeItem(entry, code, row.micros, row.value);
  }
  if (row.code === 0) return verdictItem(entry, verdict, row.micros);
  return errorItem(entry, verdict.code, verdictError(entry, row), row.micros);
}

/** Only a named job or an undo may succeed without a usable result (Y1). */
function badResultItem(entry: SentAttempt, why: string, micros: number): SlotOutcome {
  const message = `the result cannot be stored: ${why}`;
  return errorItem(entry, endReasons.badResult.code, { name: "BadResult", message }, micros);
}

/** The verdict as an error. A command's exit status and last output are preserved, and so is a batch's use of its key. */
function verdictError({ verdict }: SentAttempt, row: Row): TaskError {
  const said = readError(row.value);
  return {
    name: endReason(verdict?.code ?? 0).name,
    message: verdict?.reason ?? "",
    ...(said.tail === undefined ? {} : { tail: said.tail }),
    ...(said.signal === undefined ? {} : { signal: said.signal }),
    ...(said.exitCode === undefined ? {} : { exitCode: said.exitCode }),
    ...(said.usedBatchKey === undefined ? {} : { usedBatchKey: said.usedBatchKey }),
  };
}

function readError(value: Uint8Array): Partial<TaskError> {
  return JSON.parse(Buffer.from(value).toString("utf8")) as Partial<TaskError>;
}

export interface StoreContext {
  /** The slot's folder. */
  readonly folder: string;
  readonly workerId: string;
  readonly files: () => TaskFiles;
  readonly storeResult: StoreResult;
  readonly forgetResults: ForgetResults;
  readonly log: Log;
  readonly wishes: StoreResultOptions;
  /** The end reason's code if the attempt was cancelled, otherwise undefined. */
  readonly cancelled: () => number | undefined;
  /** Whether the worker is being stopped. An attempt whose result is not stored then reruns elsewhere. */
  readonly isForced: () => boolean;
}

/** Stores a large result, and secures the files that a result names. Never rejects: a failure becomes a failed outcome. */
export async function storedItem(
  entry: SentAttempt,
  said: SlotValue,
  context: StoreContext,
): Promise<SlotOutcome> {
  const { value, micros, names = [] } = said;
  let payloads: string[] = [];
  try {
    if (names.length === 0) return await valueItem(entry, value, micros, context);
    const files = names.map(checkedFile);
    await context.files().secure(files, context.wishes);
    payloads = files.map(({ hash }) => hash);
    return { ...(await valueItem(entry, value, micros, context)), payloads };
  } catch (error) {
    if (payloads.length > 0) context.forgetResults(payloads);
    await removeResult(said, context.folder);
    return notStored(entry, error, micros, context);
  }
}

/** Removes the files of a result that is not stored. Never rejects. */
export async function removeResult({ value }: SlotValue, folder: string): Promise<void> {
  try {
    if ("file" in value) await removeSlotFile(folder, value.file);
  } catch {
    // A task wrote this message itself, and it names no files.
  }
}

export async function valueItem(
  entry: SentAttempt,
  value: SlotValue["value"],
  micros: number,
  context: StoreContext,
): Promise<SlotOutcome> {
  if ("bytes" in value && value.bytes.length <= limits.inlineBytesMax) {
    return outcomeItem(entry, 0, micros, value.bytes);
  }
  const stored = await ("file" in value
    ? storeFile(value.file, "json", context)
    : store(value, "json", context));
  return outcomeItem(entry, storedBit, micros, encodeStored(stored));
}

function storeFile(
  named: string,
  encoding: "json" | "bytes",
  context: StoreContext,
): Promise<StoredPayload> {
  return withSlotFile(context, named, (file, size) => store({ file, size }, encoding, context));
}

export async function store(
  source: ResultSource,
  encoding: "json" | "bytes",
  { storeResult, log, isForced, wishes }: StoreContext,
): Promise<StoredPayload> {
  for (let tries = 0; ; tries++) {
    try {
      const { hash, size } = await storeResult(source, encoding, wishes);
      return { hash, size, encoding };
    } catch (error) {
      // Retry, so that a briefly full disk does not cost hours of work.
      const isFinal = isTooLarge(error) || isRefused(error) || isForced();
      if (tries + 1 >= storeTriesMax || isFinal || wishes.signal?.aborted) throw error;
      log.warn("failed to store a result; retrying", { error });
      await delay(backoffMs(tries, { firstMs: 500, maxMs: 10_000 }), wishes.signal);
    }
  }
}

function isTooLarge(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "too_large";
}

/** Whether the leader kept failing to store the result until the time limit. */
function isRefused(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "journal_full";
}

export function notStored(
  entry: SentAttempt,
  error: unknown,
  micros: number,
  { isForced, cancelled, log }: StoreContext,
): SlotOutcome {
  const code = cancelled();
  if (code !== undefined) {
    const { name, text } = endReason(code);
    return errorItem(entry, code, { name, message: text }, micros);
  }
  const why = toTaskError(error);
  if (isTooLarge(error) && entry.job.isResultOptional) {
    log.warn("a job has succeeded, but its result is too large to store", {
      job: entry.job.id,
      error,
    });
    return outcomeItem(entry, 0, micros, Buffer.from(unusableText(why.message)));
  }
  if (isTooLarge(error)) return errorItem(entry, endReasons.tooLarge.code, why, micros);
  if (isForced()) {
    const message = "the worker was stopped before the result was stored";
    return errorItem(entry, endReasons.drained.code, { name: "drained", message }, micros);
  }
  if (isRefused(error)) {
    const message = `its result could not be stored: ${why.message}`;
    return errorItem(entry, endReasons.error.code, { name: notStoredName, message }, micros);
  }
  const message = `the result could not be stored: ${why.message}. Check the worker's disk and log`;
  return errorItem(entry, endReasons.error.code, { ...why, message }, micros);
}
