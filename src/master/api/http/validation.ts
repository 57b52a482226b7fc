// Turns a validation issue into a sentence about the field: "retry.attempts must be at least 1".

import type { z } from "zod";

type Issue = z.core.$ZodIssue;

/** Returns the words that follow the field's name: "must be at least 1", "is missing". */
export function detailOf(issue: Issue): string {
  switch (issue.code) {
    case "too_small":
      return `must ${bound("at least", Number(issue.minimum), issue.origin)}`;
    case "too_big":
      return `must ${bound("at most", Number(issue.maximum), issue.origin)}`;
    case "invalid_type":
      if (issue.message.endsWith("received undefined")) return "is missing";
      return `must be ${kinds[issue.expected] ?? `of the type ${issue.expected}`}`;
    case "invalid_value":
      return `must be ${issue.values.map((value) => JSON.stringify(value)).join(" or ")}`;
    case "invalid_format":
      return `must be ${issue.message}`;
    default:
      return issue.message;
  }
}

/** Returns the issue as a full sentence. `what` names the part of the request, such as "The body". */
export function sentenceOf(what: string, issue: Issue): string {
  const detail = detailOf(issue);
  // Users know a job's options without the "spec." prefix.
  const path = issue.path[0] === "spec" ? issue.path.slice(1) : issue.path;
  if (issue.code === "unrecognized_keys") {
    const names = issue.keys.map((key) => [...path, key].join("."));
    const isOurs = !issue.message.startsWith("Unrecognized");
    return isOurs
      ? `${what}: ${detail}`
      : `${what} has a field that is not known: ${names.join(", ")}.`;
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
  int: "a whole number",
  number: "a number",
  string: "a text",
  boolean: "true or false",
  array: "a list",
  object: "an object",
  record: "an object",
};
