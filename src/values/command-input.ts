// Fills a task's input into the placeholders of its command.

import { shellWord } from "../text/shell/command-line.ts";
import type { CommandCode } from "../protocol/model.ts";
import { parseExact, stringifyExact } from "../text/exact-json.ts";

/**
 * The field in which `skein map` sends a task's file, or a list of them if `--in` has placeholders. No placeholder can
 * name it, because it has braces.
 */
export const sentFileKey = "{file}";

/** The field for a path or a line that `--grid` has made into a row. */
export const crossedInputKey = "{input}";

/** The field that lists a row's columns if any is named by a number, like the field of a placeholder such as `{2}`. */
export const columnsKey = "{columns}";

/**
 * Substitutes a task's input, which is a line of JSON, into the command's arguments.
 *
 * `{}` is the whole input: a string as plain text, anything else as JSON. With `fill: "fields"`, `{name}` is
 * the field of that name, and unknown names are left unchanged. Substituted values are not scanned again.
 */
export function commandArguments(
  { argv, fill }: Pick<CommandCode, "argv" | "fill">,
  input: string,
): string[] {
  const value = fill === "fields" ? parsed(input) : undefined;
  if (typeof value !== "object" || value === null) {
    const text = plainText(input);
    return argv.map((argument) => argument.replaceAll("{}", () => text));
  }
  const fields = new Map(Object.entries(value));
  if (!fields.has("")) fields.set("", value);
  return argv.map((argument) =>
    argument.replace(/\{([^{}]*)\}/g, (mark, name: string) =>
      fields.has(name) ? fieldText(fields.get(name)) : mark,
    ),
  );
}

/** Some table formats represent an empty cell as null. */
function fieldText(value: unknown): string {
  if (value === null) return "";
  return typeof value === "string" ? value : stringifyExact(value);
}

function plainText(input: string): string {
  const value = input.startsWith('"') ? parsed(input) : undefined;
  return typeof value === "string" ? value : input;
}

function parsed(input: string): unknown {
  try {
    return parseExact(input);
  } catch {
    // The input has not been validated. If it is not JSON, it is passed on unchanged.
    return undefined;
  }
}

/**
 * `skein map` sends the values of placeholders such as `{/}` as a command's input. Returns them as they were
 * typed, as in `{/} = a.mp4`, or undefined for any other input.
 */
export function placeholderText(json: string): string | undefined {
  const value = parsed(json);
  const all = typeof value === "object" && value !== null ? Object.entries(value) : [];
  const fields = all.filter(([name]) => name !== sentFileKey);
  const isMark = ([name]: [string, unknown]) => /^(?:#|\d*(?:\/\.|\/\/|\/|\.)?)$/.test(name);
  if (Array.isArray(value) || fields.length === 0 || !fields.every(isMark)) return undefined;
  return fields.map(([name, one]) => `{${name}} = ${shellWord(fieldText(one))}`).join(", ");
}
