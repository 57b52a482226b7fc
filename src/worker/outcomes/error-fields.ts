// Picks the own fields of a thrown error that are worth keeping, such as `code` and `status`. Nested objects are
// dropped, because those of HTTP clients hold credentials.

import { orElse } from "../../lib/untrusted.ts";
import { redactField } from "../../values/redact.ts";
import { isRetryAfter } from "../../options/retry-after.ts";
import { limits } from "../../protocol/limits.ts";
import type { TaskError } from "../../protocol/model.ts";
import { processMask } from "../secrets/process-secrets.ts";

/** These fields are stored elsewhere in a `TaskError`, or in its end reason. */
const elsewhere: ReadonlySet<string> = new Set([
  "name",
  "message",
  "stack",
  "cause",
  "hint",
  "final",
]);
/** The fields leave most of `errorBytesMax` to the message and the stack, which are cut to fit. */
const bytesMax = 2_048;

/** A pause is an instruction to the leader, so it is neither dropped nor masked like a field. Never throws. */
export function errorFields(thrown: unknown): Pick<TaskError, "fields" | "cut" | "pause"> {
  const pause = isRetryAfter(thrown) ? thrown.pause : undefined;
  return { ...orElse(() => ownFields(thrown), {}), ...(pause && { pause }) };
}

function ownFields(thrown: unknown): Pick<TaskError, "fields" | "cut"> {
  if (typeof thrown !== "object" || thrown === null || !("message" in thrown)) return {};
  const kept: [string, string | number | boolean][] = [];
  let bytes = 0;
  let cut = false;
  for (const key of Object.keys(thrown)) {
    // A getter is not called, because it may throw.
    const own: unknown = Object.getOwnPropertyDescriptor(thrown, key)?.value;
    if (elsewhere.has(key) || !isPlain(own)) continue;
    const { name, value, isKept } = redactField(thrown, key, own, processMask());
    if (!isKept) continue;
    const isShort = String(value).length <= limits.errorFieldCharsMax;
    const size = isShort ? Buffer.byteLength(JSON.stringify([name, value])) : Infinity;
    if (kept.length === limits.errorFieldsMax || bytes + size > bytesMax) cut = true;
    else {
      kept.push([name, value]);
      bytes += size;
    }
  }
  return { ...(kept.length > 0 && { fields: Object.fromEntries(kept) }), ...(cut && { cut }) };
}

function isPlain(value: unknown): value is string | number | boolean {
  return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
}
