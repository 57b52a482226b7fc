// Below feature level 12 no task can be parked, and a master of 0.11.0 would treat the end reason `parked` as a
// failure. So a refused attempt is reported with an end reason that such a master retries without using an attempt
// (Q33). The agent makes this substitution, or the slot does if its worker still runs 0.11.0.

import { limits } from "../../../protocol/limits.ts";
import { endReasons, type TaskError } from "../../../protocol/model.ts";

export const parkingLevel = 12;
/** Only `retriesLaterMax` deferrals are free. Half of them are left for the task's own `ctx.retryAfter`. */
const deferredAttemptsMax = limits.retriesLaterMax / 2;

/** Beyond that, and in a gang, only a missing input is retried for free without a limit. Its backoff is a minute. */
export function deferredRefusal(
  { attempt, round }: { readonly attempt: number; readonly round?: unknown },
  errorJson: string,
): [code: number, errorJson: string] {
  const mayDefer = !round && attempt <= deferredAttemptsMax;
  const { name, message, hint = "", fields } = errorIn(errorJson);
  const note = `The job is tried again instead of being parked, until the cluster has feature level ${parkingLevel} and its workers are upgraded.`;
  const error = {
    name,
    message,
    hint: `${hint} ${note}`.trim(),
    fields: { code: fields?.["code"], ...(mayDefer && { afterMs: limits.refusalDelayMs }) },
  };
  // A quoted hash would be mistaken for the missing input, and the task would fail because no such payload exists.
  const json = JSON.stringify(error).replaceAll(/"([\da-f]{63})[\da-f]"/g, '"$1…"');
  return [(mayDefer ? endReasons.retryLater : endReasons.noInput).code, json];
}

function errorIn(json: string): TaskError {
  try {
    return { ...(JSON.parse(json) as TaskError) }; // the slot has written it
  } catch {
    return { name: "Error", message: "Its workflow was refused." };
  }
}
