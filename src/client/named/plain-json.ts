// Validates a caller's arguments before anything is sent.

import { checkKeepFirst } from "../../protocol/apps/keep-first.ts";
import { JsonText } from "../../text/exact-json.ts";
import { checkPlain } from "../../options/checker/plain-json.ts";
import { namedInput, taggedField, unsendable } from "../../values/sent-value.ts";
import { ChangedValue } from "../../values/bad-value.ts";
import { invalid } from "../../protocol/errors.ts";
import { topicAt } from "../../protocol/model/topics.ts";
import { activeTraceparent } from "./active-trace.ts";
import type { JobToEnqueue } from "./types.ts";

interface CheckedJob {
  /** All but the input. */
  readonly fields: { task: string; id: string | undefined; [field: string]: unknown };
  readonly json: string;
}

/** The job as the master reads it, in the caller's trace. @throws SkeinError `invalid`, `bad_input` */
export function checkedJob(job: JobToEnqueue, which = ""): CheckedJob {
  const { task, input, id, at, after, ...settings } = job;
  checkSegment(task, `A task's name${which}`);
  if (id !== undefined) checkSegment(id, `A job's id${which}`);
  if (settings.tenant === null) delete settings.tenant;
  checkKeepFirst(settings.keepFirst, id);
  const { json, converted } =
    input instanceof JsonText
      ? { json: input.text, converted: undefined }
      : namedInput(input, `The input of ${task}${which}`);
  // Some subscriber may have no schema that restores the value.
  if (converted !== undefined && topicAt(task) !== undefined)
    throw unsendable(`The input of ${task}`, new ChangedValue(converted));
  checkPlain(settings, `An option of ${task}${which}`);
  const traceparent = settings.traceparent ?? activeTraceparent();
  const { tagged } = taggedField(json);
  // oxfmt-ignore
  return { json, fields: { task, id, at: timeText(at), after: afterOf(after), ...settings, traceparent, tagged, converted } };
}

/** The route says `job` where the SDK says `id`. It rejects anything else that an untyped program passes. */
function afterOf(after: JobToEnqueue["after"]): unknown {
  if (!after?.map) return after;
  return after.map((one) =>
    typeof one === "object" && one?.id ? { job: one.id, on: one.on } : one,
  );
}

/** Returns a time as text, which the master then checks. @throws SkeinError `invalid` */
export function timeText(at: Date | string | undefined, option = "at"): string | undefined {
  if (typeof at === "string" || at === undefined || at === null) return at;
  // JSON would write NaN or an invalid Date as null, which means now.
  if (Number.isFinite(at.getTime?.())) return at.toISOString();
  throw invalid(
    `The option ${option} is not a valid Date.`,
    'Pass a valid Date, or a string with a time zone: "2027-03-01T09:00:00Z".',
  );
}

/** Checks a name or an id that must fit into a URL. @throws SkeinError `invalid` */
export function checkSegment(text: string, what: string): string {
  // A URL drops "." and "..", however they are written, and cannot hold half of a character.
  if (typeof text === "string" && !/^\.{0,2}$|\p{Cs}/u.test(text)) return text;
  const shown = typeof text === "string" ? JSON.stringify(text) : `of type ${typeof text}`;
  throw invalid(
    `${what} cannot be ${shown}.`,
    'Pass a well-formed string of 1 to 255 characters, other than "." and "..".',
  );
}
