// Detects when a plain retry would only replay the recorded failure that ended a task (Q15).

import { replayedFailures } from "../../core/steps/retry-plan.ts";
import { rewind } from "../../core/steps/rewind.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { endReasons, type TaskError } from "../../protocol/model.ts";
import { saysUnknown, begunIn, isStart, type StepRecord } from "../../protocol/model/steps.ts";
import { listed, shortId } from "../../text/format.ts";
import type { Archive } from "../storage/archive/archive.ts";
import { errorField } from "../storage/archive/error-message.ts";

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
export interface Failure extends Pick<TaskError, "endedBy"> {
  readonly wall: number;
}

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
  const endedBy = errorField("value" in end ? end.value : end.error, "endedBy");
  const wall = "wall" in end ? end.wall : end.ended;
  return endedBy === undefined ? { wall } : { wall, endedBy };
}

interface Evidence {
  readonly failure: Failure | undefined;
  /** No call that has failed would run again. */
  readonly isStuck: boolean;
  /** The function has thrown an error of its own, and will do so again after the same outcomes. */
  readonly isCertain: boolean | undefined;
}

export function replayedIn(
  records: readonly StepRecord[],
  { failure, isStuck, isCertain }: Evidence,
): Replayed | undefined {
  const kept = replayedFailures(records);
  const cause = kept.find(({ name }) => name === failure?.endedBy);
  const found = cause ?? kept.find(isStart) ?? (failure && isStuck ? kept.at(-1) : undefined);
  if (!found) return undefined;
  const { name } = found;
  const isOnce = begunIn(records).includes(name);
  const what = isOnce ? onceText(records, name) : replayText(found);
  const isCause = cause !== undefined || isCertain === true;
  return { name, what, isOnce, isCause, ...laterOf(records, name) };
}

/** An earlier error belongs to a start that was withdrawn. */
function errorAfterStart(records: readonly StepRecord[], name: string) {
  const last = records.findLast(
    (one) => one.name === name && (one.type === "exhausted" || isStart(one)),
  );
  return last?.type === "exhausted" ? last : undefined;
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
    const risk = `\`${retry} --from-start\` also repeats every step that has succeeded in them, with new keys`;
    return `No retry runs only that step while several tasks are unsuccessful. ${risk}. Unless that is harmless, finish their work by hand.`;
  }
  const text = `${when}, use \`${retry} --from ${shellWord(name)}${later ? ` --later ${later}` : ""}${isOnce ? " --force" : ""}\`.`;
  if (laterSteps.length === 0)
    return isCause && !isOnce
      ? `${text} First check that nothing has compensated for the failure.`
      : text;
  const names = listed(laterSteps.map((step) => JSON.stringify(step)));
  return `${text} First check that no later step has compensated for the failure: ${names}.`;
}
