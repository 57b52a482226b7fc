// Tells when a plain retry would only replay the recorded failure with which a task has ended (Q15).

import { replayedFailures } from "../../../core/steps/retry-plan.ts";
import { shellWord } from "../../../protocol/command-line.ts";
import { endReasons } from "../../../protocol/model.ts";
import { saysUnknown, begunIn, isStart, type StepRecord } from "../../../protocol/model/steps.ts";
import { shortId } from "../../../protocol/text.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { errorMessage } from "../../storage/archive/error-message.ts";

export interface Replayed {
  readonly name: string;
  /** A sentence whose subject is missing, such as `replays the recorded error of …`. */
  readonly what: string;
  /** The step has `once`, so nothing may suggest running it again without `onceCondition`. */
  readonly isOnce?: boolean;
}

export const onceCondition = "If you have verified that the step had no effect";

const thrown: readonly number[] = [endReasons.error.code, endReasons.finalError.code];

export async function replayedBy(
  archive: Archive,
  job: number,
  task: number,
): Promise<Replayed | undefined> {
  const records = await archive.steps(job, task, 0);
  const failures = replayedFailures(records);
  if (failures.length === 0) return undefined;
  const start = failures.find(isStart);
  if (start) return replayedOnce(records, start.name);
  const { outcome } = await archive.task(job, task);
  if (!outcome || !thrown.includes(outcome.code)) return undefined;
  const message = errorMessage(outcome.value);
  const isRethrown = (json: string) =>
    message !== undefined && errorMessage(Buffer.from(json)) === message;
  const found = failures.find(({ value }) => isRethrown(value)) ?? failures.at(-1);
  if (!found) return undefined;
  if (begunIn(records).includes(found.name)) return replayedOnce(records, found.name);
  return { name: found.name, what: replayText(found) };
}

function replayedOnce(records: readonly StepRecord[], name: string): Replayed {
  const error = records.find((one) => one.type === "exhausted" && one.name === name);
  const outcome = !error || saysUnknown(error) ? "unknown outcome" : "recorded error";
  const what = `replays the ${outcome} of step ${JSON.stringify(name)}, which has \`once\`, instead of running it again`;
  return { name, what, isOnce: true };
}

function replayText({ type, name, value }: StepRecord): string {
  if (type === "passed")
    return `replays the failure of its child ${value} instead of running it again`;
  return type === "error"
    ? `replays the recorded error of step ${JSON.stringify(name)} instead of running it again`
    : `replays the recorded timeout of ${JSON.stringify(name)} instead of waiting again`;
}

export function fromCommand(job: string, name: string): string {
  return `skein job retry ${shortId(job)} --from ${shellWord(name)}`;
}
