// Finds the times in which a task's steps waited for a backoff or for the acknowledgement of lost commits.

import type { StepDelayView } from "../../../protocol/apps/step-views.ts";
import { isOfBackoff, isRelease, type StepType } from "../../../protocol/model/steps.ts";
import type { ArchivedStep } from "../../storage/archive/step-records.ts";
import { recordedAt } from "./step-times.ts";

const endingTypes: readonly StepType[] = ["value", "exhausted", "dropped", "withheld"];

export function delaysIn(records: readonly ArchivedStep[]): StepDelayView[] {
  const delays: StepDelayView[] = [];
  const backoffs = new Map<string, StepDelayView>();
  const withheld: StepDelayView[] = [];
  for (const record of records) {
    const { type, name } = record;
    const backoff = backoffs.get(name);
    if (backoff && (isOfBackoff(record) || endingTypes.includes(type)))
      backoff.ended ??= recordedAt(record);
    if (isRelease(record)) for (const delay of withheld.splice(0)) delay.ended = recordedAt(record);
    if (type !== "backoff" && type !== "withheld") continue;
    const cause = type === "backoff" ? type : "loss";
    const delay: StepDelayView = { name, cause, began: recordedAt(record), ended: null };
    delays.push(delay);
    if (type === "backoff") backoffs.set(name, delay);
    else withheld.push(delay);
  }
  return delays;
}
