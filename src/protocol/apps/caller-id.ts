// The id that a caller gives to a named job. It is part of URLs, so clients check it before they build one.

import { SkeinError } from "../errors.ts";
import { limits } from "../limits.ts";

/** A caller's id belongs to the name of its task, whoever sends it. */
export interface CallerRef {
  readonly task: string;
  readonly id: string;
}

/** Returns the id as text. A whole number stands for its digits. @throws SkeinError `invalid` */
export function checkCallerId(id: unknown): string {
  if (Number.isSafeInteger(id)) return String(id);
  if (typeof id !== "string") throw invalid("must be a string or a whole number", 'Write "7".');
  if (id === "") throw invalid("is empty", "Leave it out, and Skein makes one.");
  const most = limits.callerIdCharsMax;
  if (id.length > most && (id.length > 2 * most || Array.from(id).length > most)) {
    throw invalid(`has more than ${most} characters`, "Use a hash of it.");
  }
  if (id === "." || id === "..") {
    throw invalid(`cannot be "${id}", because URLs leave that out of a path`, "Add a prefix.");
  }
  if (!/[\p{Cc}\p{Cs}]/u.test(id)) return id;
  throw invalid("has a control character or half an emoji", "Encode it, for example as base64.");
}

function invalid(why: string, hint: string): SkeinError {
  return new SkeinError("invalid", `The id of a job ${why}.`, { hint });
}
