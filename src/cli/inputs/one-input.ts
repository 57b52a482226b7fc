// Reads a single input from an argument.

import { usageError } from "../text/errors.ts";

/** Text that is not JSON is a string, unless it looks like JSON whose quotes the shell has taken. */
export function oneInput(text: string): unknown {
  if (isJson(text)) return JSON.parse(text);
  if (!/^\s*[[{]/.test(text)) return text;
  throw usageError(
    "The input begins like JSON, but it is not JSON.",
    `Put it in single quotes, and its names in double quotes: '{"width": 640}'.`,
  );
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
