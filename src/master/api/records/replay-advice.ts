// Tells when a plain retry would only replay the recorded failure with which a task has ended (Q15).

import { replayedFailures, retriedFailures } from "../../../core/steps/retry-plan.ts";
import { rewind } from "../../../core/steps/rewind.ts";
import { shellWord } from "../../../protocol/command-line.ts";
import { endReasons } from "../../../protocol/model.ts";
import { saysUnknown, begunIn, isStart, type StepRecord } from "../../../protocol/model/steps.ts";
import { listed, shortId } from "../../../protocol/text.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { errorField, errorMessage } from "../../storage/archive/error-message.ts";

export interface Replayed {
  readonly name: string;
  /** A sentence whose subject is missing, such as `replays the recorded error of …`. */
  readonly what: string;
  /** The step has `once`, so nothing may suggest running it again unconditionally. */
  readonly isOnce: boolean;
  /** The task has failed because of it. Otherwise, it only may have. */
  readonly isCause: boolean;
  /** What a retry from this step needs for `--later`, and the steps that this is about. */
  readonly later: "keep" | "repeat" | undefined;
  readonly laterSteps: readonly string[];
}

/** The error that a task's function has thrown. */
export interface Failure {
  readonly message: string;
  /** The message and the stack, which includes the causes. */
  readonly text: string;
  readonly isFinal: boolean;
  /** It has the code `outcome_unknown`. */
  readonly isUnknown: boolean;
  /** It stems from a submitted child that a retry would run again. No record has the failure of such a child. */
  readonly isOfChild?: boolean;
}

const callTypes: readonly StepRecord["type"][] = ["value", "exhausted", "child"];
const thrown: readonly number[] = [endReasons.error.code, endReasons.finalError.code];

export async function failureOf(
  archive: Archive,
  job: number,
  task: number,
): Promise<Failure | undefined> {
  const { outcome, attempts } = await archive.task(job, task);
  // A held task has no outcome.
  const end = outcome ?? attempts.at(-1);
  if (!end || !thrown.includes(end.code)) return undefined;
  const json = "value" in end ? end.value : end.error;
  const message = errorMessage(json) ?? "";
  const text = `${message}\n${errorField(json, "stack") ?? ""}`;
  const isUnknown = saysUnknown({
    type: "error",
    name: "",
    value: Buffer.from(json ?? []).toString(),
  });
  return { message, text, isUnknown, isFinal: end.code === endReasons.finalError.code };
}

export function replayedIn(
  records: readonly StepRecord[],
  failure: Failure | undefined,
): Replayed | undefined {
  const kept = replayedFailures(records);
  if (kept.length === 0) return undefined;
  const retried = retriedFailures(records);
  const cause = failure && causeAmong(records, kept, retried, failure);
  const suspect = kept.find(isStart) ?? (failure && kept.at(-1));
  const found = cause ?? (retried.length === 0 ? suspect : undefined);
  if (!found) return undefined;
  const { name } = found;
  const isOnce = begunIn(records).includes(name);
  const what = isOnce ? onceText(records, name) : replayText(found);
  return { name, what, isOnce, isCause: cause !== undefined, ...laterOf(records, name) };
}

/** In an outage, many steps have the same error. One that runs again then counts as the cause. */
function causeAmong(
  records: readonly StepRecord[],
  kept: readonly StepRecord[],
  retried: readonly StepRecord[],
  failure: Failure,
): StepRecord | undefined {
  const isMentioned = (record: StepRecord) => failure.text.includes(clueOf(records, record));
  const mentioned = retried.filter(isMentioned);
  const cause = kept.find((record) => isRethrown(records, record, failure));
  if (mentioned.some(({ type }) => type !== "failed" || !cause)) return undefined;
  return cause ?? (failure.isOfChild ? undefined : errorOfBatch(records, kept));
}

/**
 * The first final error of the concurrent calls among which the function has thrown an error of its own. It may have
 * compensated for the entire batch, whose remaining branches a retry would run.
 */
function errorOfBatch(records: readonly StepRecord[], kept: readonly StepRecord[]) {
  const calls = records.filter(
    ({ type, call }) => call && !call.parent && callTypes.includes(type),
  );
  const batch = calls.slice(calls.findLastIndex(({ call }) => !call?.isConcurrent) + 1);
  // Beside an open wait, every call counts as concurrent. A wait that has timed out since is the likelier cause.
  const latest = kept.slice(kept.findLastIndex(({ type }) => type === "over") + 1);
  return latest.find(
    ({ type, name }) => type === "error" && batch.some((one) => one.name === name),
  );
}

/** What an error contains if it stems from this record: a child's id, or a step's message. */
function clueOf(records: readonly StepRecord[], { type, name, value }: StepRecord): string {
  if (type === "passed") return value;
  if (type === "over") return lastOf(records, "child", name)?.value ?? "";
  return errorMessage(Buffer.from(value)) ?? "";
}

function isRethrown(records: readonly StepRecord[], kept: StepRecord, failure: Failure): boolean {
  // `ctx.stopWaiting` throws an error of its own in place of the recorded one.
  if (failure.isUnknown && failure.text.includes(JSON.stringify(kept.name))) return true;
  const record = isStart(kept) ? errorAfterStart(records, kept.name) : kept;
  const clue = record && clueOf(records, record);
  if (!record || !clue) return false;
  if (record.type === "passed") return failure.text.includes(clue);
  const stack = errorField(Buffer.from(record.value), "stack");
  if (stack?.includes("\n") && failure.text.includes(stack)) return true;
  // Code outside the steps may have met the same outage, but its error is not final.
  return failure.message === clue ? failure.isFinal : failure.message.includes(clue);
}

/** An earlier error belongs to a start that was withdrawn. */
function errorAfterStart(records: readonly StepRecord[], name: string) {
  const last = records.findLast(
    (one) => one.name === name && (one.type === "exhausted" || isStart(one)),
  );
  return last?.type === "exhausted" ? last : undefined;
}

function lastOf(records: readonly StepRecord[], type: StepRecord["type"], name: string) {
  return records.findLast((one) => one.type === type && one.name === name);
}

function laterOf(
  records: readonly StepRecord[],
  from: string,
): Pick<Replayed, "later" | "laterSteps"> {
  const plain = rewind(records, { from });
  // Beside other calls, a plain retry may add later steps before the command is used.
  const isConcurrent = records.some(({ name, call }) => name === from && call?.isConcurrent);
  if (plain.ok) return { later: isConcurrent ? "keep" : undefined, laterSteps: [] };
  const later = rewind(records, { from, later: "keep" }).ok ? "keep" : "repeat";
  return { later, laterSteps: plain.laterSteps ?? [] };
}

function onceText(records: readonly StepRecord[], name: string): string {
  const error = errorAfterStart(records, name);
  const outcome = !error || saysUnknown(error) ? "unknown outcome" : "recorded error";
  return `replays the ${outcome} of step ${JSON.stringify(name)}, which has \`once\`, instead of running it again`;
}

function replayText({ type, name, value }: StepRecord): string {
  if (type === "passed")
    return `replays the failure of its child ${value} instead of running it again`;
  return type === "error"
    ? `replays the recorded error of step ${JSON.stringify(name)} instead of running it again`
    : `replays the recorded timeout of ${JSON.stringify(name)} instead of waiting again`;
}

/** Names the command that runs the step again, and what to check before. */
export function remedyText(job: string, replayed: Replayed, isOnlyTask: boolean): string {
  const { name, isOnce, isCause, later, laterSteps } = replayed;
  const usual = isCause ? "To run it again" : "If that is the cause";
  const when = isOnce ? "If you have verified that the step had no effect" : usual;
  const retry = `skein job retry ${shortId(job)}`;
  if (!isOnlyTask) {
    const risk = `\`${retry} --from-start\` also repeats every step that has succeeded in them, with new keys and even if it has \`once\``;
    return `No retry runs only that step while several tasks are unsuccessful. ${risk}. Unless that is harmless, finish their work by hand.`;
  }
  const text = `${when}, use \`${retry} --from ${shellWord(name)}${later ? ` --later ${later}` : ""}\`.`;
  if (laterSteps.length === 0)
    return isCause && !isOnce
      ? `${text} First check that nothing has compensated for the failure.`
      : text;
  const names = listed(laterSteps.map((step) => JSON.stringify(step)));
  return `${text} First check that no later step has compensated for the failure: ${names}.`;
}
