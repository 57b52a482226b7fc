// Renders outcomes as JSON for clients without the SDK. Values are inserted verbatim.

import { parseForView } from "../../../values/decode.ts";
import { unusableIn } from "../../../values/unusable.ts";
import { endReason } from "../../../protocol/model.ts";
import type { EndReason, StoredPayload, TaskError } from "../../../protocol/model.ts";
import { decodeStored, storedBit, type OutcomeItem } from "../../../protocol/outcome-block.ts";

export function outcomeReason(code: number): EndReason {
  return endReason(code & ~storedBit);
}

/** Returns the reference to a stored value, or undefined for an inline value. */
export function storedOf({ code, value }: Pick<OutcomeItem, "code" | "value">) {
  return (code & storedBit) === 0 ? undefined : (decodeStored(value) satisfies StoredPayload);
}

/** Says why a task that has succeeded has no result. Its value is then not JSON. */
export function unusableOf({ code, value }: Pick<OutcomeItem, "code" | "value">) {
  return code === 0 ? unusableIn(value) : undefined;
}

export function runMsOf({ micros }: Pick<OutcomeItem, "micros">): number {
  return micros / 1_000;
}

export function outcomeLine(item: OutcomeItem): string {
  const { state, name } = outcomeReason(item.code);
  const head = { task: item.task, attempt: item.attempt, state, reason: name };
  const known = JSON.stringify({ ...head, runMs: runMsOf(item) }).slice(0, -1);
  const stored = storedOf(item);
  if (stored) return `${known},"stored":${JSON.stringify(stored)}}`;
  if (state !== "succeeded") return `${known},"error":${JSON.stringify(outcomeError(item))}}`;
  const unusable = unusableOf(item);
  if (unusable !== undefined) return `${known},"unusable":${JSON.stringify(unusable)}}`;
  return item.value.length === 0 ? `${known}}` : `${known},"value":${textOf(item.value)}}`;
}

/** Returns the error of an unsuccessful outcome. Falls back to the text of its end reason. */
export function outcomeError({ code, value }: Pick<OutcomeItem, "code" | "value">): TaskError {
  const error = value.length === 0 || (code & storedBit) !== 0 ? undefined : parsed(value);
  if (typeof error === "object" && error !== null && "message" in error) return error as TaskError;
  const { name, text } = outcomeReason(code);
  return { name, message: text };
}

/** Parses a value from a slot. Invalid or very deep JSON is returned as a string. */
export function parsed(value: Uint8Array): unknown {
  const text = textOf(value);
  try {
    return parseForView(text);
  } catch {
    return text;
  }
}

function textOf(value: Uint8Array): string {
  return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("utf8");
}
