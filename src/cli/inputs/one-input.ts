// Reads a single input from an argument.

import { usageError } from "../text/errors.ts";
import { parses, readJson, type JsonOptions } from "./json-values.ts";

/** Text that is not JSON is a string, unless it looks like JSON whose quotes the shell has taken. */
export function oneInput(text: string, options: Omit<JsonOptions, "name">): unknown {
  if (parses(text)) return readJson(text, () => "The input", options);
  if (!/^\s*[[{]/.test(text)) return text;
  throw usageError(
    "The input looks like JSON, but is not valid JSON.",
    `Put it in single quotes, and its keys in double quotes: '{"width": 640}'.`,
  );
}
