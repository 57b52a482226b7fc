// Writes the lines of `ctx.log`, which accepts any value and never throws (Y1). Whatever JSON cannot express
// is replaced with a note in brackets, errors are redacted, and known secrets are masked.

import { createLog, type LogFields, type LogLevel } from "../../../lib/log.ts";
import { fieldOf, orElse } from "../../../lib/untrusted.ts";
import { redact, redactError, redactField, redactResponse } from "../../../values/redact.ts";
import {
  hasToJson,
  ignoreFailure,
  isError,
  isHttpResponse,
  isNodeStream,
} from "../../../values/inspect.ts";
import { processMask } from "../../secrets/process-secrets.ts";
import { whyNotStored } from "../../outcomes/returned-value.ts";
import { toTaskError } from "../../outcomes/task-errors.ts";

const depthMax = 64;
/** A line is truncated at about this size, so that it fits the buffer of a hosted worker. */
const lineCharsMax = 1_048_576;
/** What each value counts in addition to its text. */
const valueChars = 8;
const truncated = "[truncated]";

export function taskLogAt(level: LogLevel, write: (line: string) => void) {
  const log = createLog({ level, write })[level];
  return (message: unknown, fields?: unknown): void => {
    const line = new LogLine();
    // An untyped program may pass an object, which is then written as JSON.
    log(line.field(() => message) as string, line.fields(fields));
  };
}

class LogLine {
  readonly #mask = processMask("output");
  #charsLeft = lineCharsMax;
  /** Whether the current value is part of a redacted copy. */
  #isRedacted = false;
  /** The objects that contain the current one. */
  readonly #outer = new Set<object>();

  fields(given: unknown): LogFields {
    if (given === undefined || given === null) return {};
    const value = this.#read(() => given, 0);
    const isRecord = typeof value === "object" && !Array.isArray(value);
    return isRecord ? { ...value } : { value };
  }

  field(get: () => unknown): unknown {
    return this.#read(get, 1);
  }

  #read(get: () => unknown, depth: number): unknown {
    this.#charsLeft -= valueChars;
    let value: unknown;
    try {
      value = get();
      return this.#plain(value, depth);
    } catch (error) {
      return this.#text(`[unreadable: ${whyNotStored(value, error)}]`);
    }
  }

  #plain(value: unknown, depth: number): unknown {
    if (typeof value === "string" || typeof value === "bigint" || typeof value === "symbol")
      return this.#text(String(value));
    if (typeof value === "function") return undefined;
    if (typeof value !== "object" || value === null) return value;
    if (this.#outer.has(value)) return "[circular]";
    if (this.#outer.size > depthMax) return truncated;
    this.#outer.add(value);
    try {
      return this.#object(value, depth);
    } finally {
      this.#outer.delete(value);
    }
  }

  #object(value: object, depth: number): unknown {
    if (isError(value)) return this.#copy(errorData(value, depth), Math.max(depth, 1));
    if (value instanceof Promise) {
      ignoreFailure(value);
      return "[Promise]";
    }
    if (isHttpOrStream(value)) return this.#text(`[${value.constructor.name}]`);
    if (ArrayBuffer.isView(value) && value.byteLength * valueChars > this.#charsLeft)
      return `[${value.byteLength} bytes]`;
    const json = hasToJson(value) ? value.toJSON("") : value;
    if (json !== value)
      return this.#plain(isHttpResponse(value) ? redactResponse(json) : json, depth);
    if (!this.#isRedacted && resemblesError(value)) return this.#copy(redact(value), depth);
    const isList = Array.isArray(value) || value instanceof Set || value instanceof Map;
    return isList ? this.#items(value, depth) : this.#entries(value, depth);
  }

  #copy(redacted: unknown, depth: number): unknown {
    const wasRedacted = this.#isRedacted;
    this.#isRedacted = true;
    try {
      return this.#plain(redacted, depth);
    } finally {
      this.#isRedacted = wasRedacted;
    }
  }

  #items(items: Iterable<unknown>, depth: number): unknown[] {
    const kept: unknown[] = [];
    for (const item of items) {
      if (this.#charsLeft <= 0) return [...kept, truncated];
      kept.push(this.#read(() => item, depth + 1));
    }
    return kept;
  }

  #entries(value: object, depth: number): LogFields {
    const kept: [string, unknown][] = [];
    for (const name of Object.keys(value)) {
      if (this.#charsLeft <= 0) return { ...Object.fromEntries(kept), [truncated]: true };
      kept.push([this.#text(name), this.#read(() => Reflect.get(value, name), depth + 1)]);
    }
    return Object.fromEntries(kept);
  }

  #text(given: string): string {
    const text = this.#mask.hide(given);
    const room = Math.max(0, this.#charsLeft);
    this.#charsLeft -= text.length;
    return text.length <= room ? text : text.slice(0, room) + truncated;
  }
}

/**
 * Matches the result of an error's `toJSON()`, and the response of an HTTP client, which holds the same credentials as
 * its error. Only logs use this rule, because such a value may be a job's data.
 */
function resemblesError(value: object): boolean {
  if ("config" in value && "request" in value && "status" in value) return true;
  return ["stack", "name", "message"].every((name) => typeof fieldOf(value, name) === "string");
}

/** An error that is itself a field of the line is written as its stack. */
function errorData(error: Error, depth: number): unknown {
  const data = orElse(
    () => (depth === 1 ? redactField(error, "stack", error.stack).value : redactError(error)),
    undefined,
  );
  return data ?? toTaskError(error).message;
}

/** Node's outgoing HTTP messages are streams without the usual state. */
function isHttpOrStream(value: object): boolean {
  return isNodeStream(value) || "_header" in value;
}
