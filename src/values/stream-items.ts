// The values that a task emits, and the stream items in which readers receive them (docs/streams.md).

import { SkeinError, type ErrorCode } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { EndState, TaskError } from "../protocol/model.ts";
import { sentJson, withoutFiles } from "./sent-value.ts";

/** What `job.stream()` yields. Pass its `cursor` as `after` to resume behind it. */
export type StreamItem<Value = unknown> =
  /** A value of `ctx.emit`. `step` is null if it was emitted outside a step. */
  | {
      readonly kind: "value";
      readonly cursor: string;
      readonly step: string | null;
      readonly value: Value;
    }
  /** This step runs again, so discard its earlier values. With null, discard those from outside steps. */
  | { readonly kind: "reset"; readonly cursor: string; readonly step: string | null }
  /** Values are or may be missing here, and `message` says why. */
  | { readonly kind: "gap"; readonly cursor: string; readonly message: string };

/** The data of an event of `job.response()`. Its value is plain JSON. */
export type StreamEvent<Value = unknown> =
  | { readonly kind: "value"; readonly step: string | null; readonly value: Value }
  | { readonly kind: "reset"; readonly step: string | null }
  | { readonly kind: "gap" }
  | { readonly kind: "end"; readonly state: EndState | "deleted" };

/** How the task of a stream has ended. */
export interface StreamEnd {
  readonly state: EndState;
  /** Why it has failed or was cancelled. */
  readonly error?: TaskError;
}

// Every runtime has this, but this layer is compiled without its type.
declare const TextEncoder: new () => { encode(text: string): Uint8Array };

const asResult = { ...withoutFiles, input: undefined };

/** Returns the JSON of an argument of `ctx.emit`. @throws SkeinError `bad_input`, `too_large` */
export function emittedJson(value: unknown): string {
  if (value === undefined) {
    const hint = "Pass a JSON value, such as a string, an object or null.";
    throw refusal("bad_input", "ctx.emit cannot send undefined.", hint);
  }
  const json = sentJson(value, "The value of ctx.emit", asResult);
  // A UTF-16 unit takes at most three bytes.
  if (json.length * 3 <= limits.emitBytesMax) return json;
  const bytes = new TextEncoder().encode(json).length;
  if (bytes <= limits.emitBytesMax) return json;
  const message = `The value of ctx.emit has ${bytes} bytes of JSON, but the limit is ${limits.emitBytesMax}.`;
  const hint = "Emit it in smaller parts, or store it elsewhere and emit its address.";
  throw refusal("too_large", message, hint);
}

/** A retry would repeat the work that has produced the value, only to be refused again. */
function refusal(code: ErrorCode, message: string, hint: string): SkeinError {
  return Object.assign(new SkeinError(code, message, { hint }), { final: true });
}
