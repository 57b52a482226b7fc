// HTML templates that are safe for untrusted values.
//
// - Every interpolated value is escaped, unless it came from `markup` itself.
// - Control characters and bidirectional marks are replaced with visible symbols.

import { escapeHtml } from "../../text/format.ts";
import { unseen } from "../../text/visible-text.ts";

/** Markup that needs no escaping. */
export class Html {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

type Value = Html | string | number | readonly Html[] | undefined;

/**
 * A template tag: markup`<b>${name}</b>`. It is not named `html`, because formatters would change the
 * whitespace.
 */
export function markup(parts: TemplateStringsArray, ...values: readonly Value[]): Html {
  const texts = values.map(textOf);
  return new Html(parts.map((part, i) => part + (texts[i] ?? "")).join(""));
}

function textOf(value: Value): string {
  if (value === undefined) return "";
  if (value instanceof Html) return value.text;
  if (typeof value === "object") return value.map(({ text }) => text).join("");
  return escaped(String(value));
}

function escaped(text: string): string {
  return escapeHtml(visible(text));
}

const unseenInPage = new RegExp(`(?![\\t\\n])${unseen.source}`, "gu");
const controlPictures = 0x2400;

export function visible(text: string): string {
  return text.replace(unseenInPage, (mark) => {
    const code = mark.codePointAt(0) ?? 0;
    if (code < 0x20) return String.fromCodePoint(controlPictures + code);
    if (code >= 0xd800 && code <= 0xdfff) return "\ufffd";
    return `\u27e8U+${code.toString(16).toUpperCase().padStart(4, "0")}\u27e9`;
  });
}

/** Isolates user-supplied text, so that its writing direction cannot affect its surroundings. */
export function named(text: string): Html {
  return markup`<bdi>${text}</bdi>`;
}

/** Serializes JSON so that it cannot close its script element. Pass displayed strings through `visible` first. */
export function jsonData(value: unknown): Html {
  const text = JSON.stringify(value).replace(
    /[<>&\u2028\u2029]/g,
    (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  return new Html(text);
}
