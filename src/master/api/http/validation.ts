// Parses JSON bodies, and turns schema violations into sentences: "retry.attempts must be at least 1".

import { z } from "zod";
import { asError } from "../../../lib/as-error.ts";
import { stringifyExact } from "../../../text/exact-json.ts";
import { hasTagKey } from "../../../values/sent-value.ts";
import { mustKeepSpelling, parseSpelled } from "../../../protocol/data/spellings.ts";
import { hasMoreValues } from "../../../lib/has-more-values.ts";
import { SkeinError, type ErrorCode } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { MemoryClaim } from "./request-memory.ts";
import { checkWidths } from "./wide-objects.ts";

type Issue = z.core.$ZodIssue;

/** Returns the words that follow the field's name: "must be at least 1", "is missing". */
function detailOf(issue: Issue): string {
  switch (issue.code) {
    case "too_small":
      return `must ${bound("at least", Number(issue.minimum), issue.origin)}`;
    case "too_big":
      return `must ${bound("at most", Number(issue.maximum), issue.origin)}`;
    case "invalid_type":
      if (issue.message.endsWith("received undefined")) return "is missing";
      return `must be ${kinds[issue.expected] ?? `of type ${issue.expected}`}`;
    case "invalid_value":
      return `must be ${issue.values.map((value) => JSON.stringify(value)).join(" or ")}`;
    case "invalid_key":
      return `is not a valid name. Use ${issue.issues[0]?.message ?? "another one"}`;
    case "invalid_format":
      return `must be ${issue.message}`;
    default:
      return issue.message;
  }
}

/** Returns the issue as a full sentence. `what` names the part of the request, such as "The body". */
function sentenceOf(what: string, issue: Issue): string {
  const detail = detailOf(issue);
  // Users know a job's options without the "spec." prefix.
  const path = issue.path[0] === "spec" ? issue.path.slice(1) : issue.path;
  if (issue.code === "unrecognized_keys") {
    const names = issue.keys.map((key) => [...path, key].join("."));
    const isOurs = !issue.message.startsWith("Unrecognized");
    return isOurs ? `${what}: ${detail}` : `${what} has an unknown field: ${names.join(", ")}.`;
  }
  if (path.length === 0) return `${what}: ${detail}`;
  const says = /^(must|is) /.test(detail) ? ` ${detail}` : `: ${detail}`;
  return `${what}: ${path.join(".")}${says}.`;
}

function bound(which: string, limit: number, origin: string): string {
  if (origin === "string")
    return `have ${which} ${limit} ${limit === 1 ? "character" : "characters"}`;
  if (origin === "number" || origin === "int" || origin === "bigint") return `be ${which} ${limit}`;
  return `have ${which} ${limit} ${limit === 1 ? "item" : "items"}`;
}

const kinds: Readonly<Record<string, string>> = {
  int: "an integer",
  number: "a number",
  string: "a string",
  boolean: "true or false",
  array: "a list",
  object: "an object",
  record: "an object",
};

/** A shell glob easily expands to a command this long, and its user has written no field that the usual error could name. */
const longCommandHint =
  "Shorten the command. Send a long list or text on stdin or with --in, or use `skein map`.";

/** Turns a failed validation into an error that lists the invalid fields. */
export function schemaError(code: ErrorCode, what: string, error: z.ZodError): SkeinError {
  const fields = error.issues.slice(0, 20).map((issue) => ({
    pointer: issue.path.map((step) => `/${escaped(String(step))}`).join(""),
    detail: detailOf(issue),
  }));
  const [first] = error.issues;
  const message = first ? sentenceOf(what, first) : `${what} is not valid.`;
  const isLongCommand = first?.code === "too_big" && first.path.includes("argv");
  return new SkeinError(code, message, { fields, ...(isLongCommand && { hint: longCommandHint }) });
}

/** Checks a body against its schema. @throws SkeinError `invalid` */
export function parseBody<Body>(schema: z.ZodType<Body>, value: unknown): Body {
  if (hasMoreValues(value, explainedValuesMax)) {
    checkWidths(schema, value);
    checkLargeBody(schema, value);
  }
  const parsed = schema.safeParse(value);
  if (!parsed.success) throw schemaError("invalid", "The body", parsed.error);
  if (!lacksProto(value, parsed.data)) return parsed.data;
  throw new SkeinError("invalid", "A label, amount or variable cannot be named __proto__.", {
    hint: "Choose another name.",
  });
}

/** zod describes every wrong value, with up to 2 kB each. A smaller body cannot have a wide object either. */
const explainedValuesMax = limits.objectKeysMax;

/**
 * A compiled schema stops at the first wrong value, and does not say which it is. `z.validate` would then run the
 * interpreter for any schema with a refinement, so this calls the compiled function itself. A test notices if it moves.
 */
function checkLargeBody(schema: z.ZodType, value: unknown): void {
  const { validator } = z.compile(schema)._zod.bag;
  if (typeof validator !== "function" || validator(value) !== z.INVALID) return;
  throw new SkeinError("invalid", "The body is not valid, and has too many values to say why.", {
    hint: "Send a smaller one to see the reason. GET /v1/reference describes each route's body.",
  });
}

/** zod drops this key from a record without an error. */
function lacksProto(given: unknown, kept: unknown): boolean {
  if (given === kept || !(given instanceof Object) || !(kept instanceof Object)) return false;
  if (Object.hasOwn(given, "__proto__")) return true;
  // `for in` would create a string for every index.
  if (Array.isArray(given) && Array.isArray(kept))
    return given.some((one, i) => lacksProto(one, kept[i]));
  const [all, some] = [given, kept] as [Record<string, unknown>, Record<string, unknown>];
  for (const key in all) if (lacksProto(all[key], some[key])) return true;
  return false;
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Escapes a segment of a JSON pointer (RFC 6901). */
function escaped(step: string): string {
  return step.replaceAll("~", "~0").replaceAll("/", "~1");
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/**
 * Parses a JSON body. Returns undefined for an empty one. Only JSON that is small and is not kept needs no claim.
 * The `outerLevels` around the user's values do not count toward their depth.
 */
export function parseJson(bytes: Uint8Array, claim?: MemoryClaim, outerLevels = 0): unknown {
  const text = textOf(bytes);
  claim?.holdJson(text);
  const value = parseText(text);
  if (!isDeeper(value, limits.nestingMax + outerLevels)) return value;
  throw new SkeinError(
    "bad_request",
    `The body is nested deeper than ${limits.nestingMax} levels.`,
    { hint: "Send the deeply nested part as a string." },
  );
}

export function textOf(bytes: Uint8Array): string {
  try {
    return utf8.decode(bytes);
  } catch {
    throw new SkeinError("bad_request", "The body is not valid JSON: it is not UTF-8");
  }
}

/** Like `parseJson`, for a caller that claims the memory and checks the depth itself. */
export function parseText(text: string): unknown {
  try {
    return text === "" ? undefined : JSON.parse(text);
  } catch (error) {
    const why = asError(error).message;
    // V8 quotes the text around some mistakes, and that may be a secret.
    const said = why.endsWith("is not valid JSON") ? "it has an unexpected character" : why;
    throw new SkeinError("bad_request", `The body is not valid JSON: ${said}`);
  }
}

export function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (levels === 0) return true;
  if (Array.isArray(value)) return value.some((one) => isDeeper(one, levels - 1));
  // This takes a third of the time of `Object.values`.
  for (const key in value)
    if (isDeeper((value as Record<string, unknown>)[key], levels - 1)) return true;
  return false;
}

/** The JSON of a field of a checked body, whose parsed `value` may have lost digits or dates. */
export function exactField(bytes: Uint8Array, name: string, value: unknown): string {
  const text = utf8.decode(bytes);
  const body = mustKeepSpelling(text) ? parseSpelled(text) : undefined;
  return isObject(body) && name in body ? stringifyExact(body[name]) : JSON.stringify(value);
}

/**
 * Rejects JSON with keys that a slot would mistake for Skein's tags. Even with `isTagged`, a value may not contain a file
 * or a reference, because nothing would check or retain those.
 *
 * @throws SkeinError `invalid`
 */
export function refuseTags(json: string, what: string, isTagged = false): void {
  if (!hasTagKey(json)) return;
  if (!isTagged) {
    const message = `${what} contains the reserved key "$skein".`;
    throw new SkeinError("invalid", message, { hint: "Rename it." });
  }
  if (!/[{,]"\$skein":(?:"File"|[^"])/.test(json)) return;
  const message = `${what} contains a stored file or a reference.`;
  throw new SkeinError("invalid", message, { hint: "Keep the file, and send its name." });
}
