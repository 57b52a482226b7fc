// Sanitizes all text in the masters' responses before a command sees it. After formatting, a newline or a color in a
// label could not be distinguished from Skein's own. With --json, and in a task's input and result, text is unchanged.

import {
  visibleLines,
  visibleMessage,
  visibleText,
  withoutColours,
} from "../../text/visible-text.ts";

/** These are shown as JSON, or saved. `shownCommand` escapes `argv`, and needs its line ends. */
const exactFields = new Set(["input", "result", "value", "payloads", "argv"]);
/** The keys of these objects are user-defined too, so a label named "input" must not be treated as an exact field. */
const labelFields = new Set(["labels", "required", "preferred"]);

export function visibleView<View>(view: View): View {
  // Only the contents of strings change.
  return visibleValue(view, "") as View;
}

function visibleValue(value: unknown, field: string): unknown {
  if (exactFields.has(field)) return value;
  if (typeof value === "string") return visibleField(value, field);
  if (Array.isArray(value)) return value.map((item) => visibleValue(item, field));
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).map(([name, one]) => [
    visibleText(name),
    visibleValue(one, kindOf(name, field)),
  ]);
  return Object.fromEntries(entries);
}

function kindOf(name: string, parent: string): string {
  if (labelFields.has(parent)) return "label";
  return parent === "error" && name === "hint" ? "remedy" : name;
}

function visibleField(text: string, field: string): string {
  if (field === "message") return visibleMessage(text);
  // A remedy may show lines of code, whose own indentation must remain visible.
  if (field === "remedy") return visibleLines(text).replaceAll("\n", "\n  ");
  if (field === "stack" || field === "tail") return visibleLines(text);
  // A master's sentences quote errors.
  return visibleText(field === "label" ? text : withoutColours(text));
}
