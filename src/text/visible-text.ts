// Makes users' text safe to display. A character that would control a terminal, start a new line or reverse the text
// direction is written as its JSON escape, so that it is visible.

/** Control characters, bidirectional marks, line separators, and lone surrogates. */
export const unseen = /[\p{Cc}\p{Bidi_Control}\u2028\u2029\p{Cs}]/u;

const allUnseen = new RegExp(unseen, "gu");
const named: Readonly<Record<string, string>> = { "\n": "\\n", "\t": "\\t", "\r": "\\r" };
// oxlint-disable-next-line no-control-regex
const colours = /\u001b\[[\d;:]*m/g;

/** Returns one line. The characters in `kept`, such as a line end, stay as they are. */
export function visibleText(text: string, kept = ""): string {
  return text.replace(allUnseen, (mark) => {
    if (kept.includes(mark)) return mark;
    return named[mark] ?? `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

/** Removes ANSI color codes. Many programs color their errors, and the escaped codes would make the text unreadable. */
export function withoutColours(text: string): string {
  return text.replace(colours, "");
}

/** For text that has lines of its own, such as a stack. Each state of a progress bar becomes a line. */
export function visibleLines(text: string): string {
  return visibleText(withoutColours(text).replace(/\r\n?/g, "\n"), "\n\t");
}

/** Indents the continuation lines of a message, so that none can be mistaken for Skein's own output. */
export function visibleMessage(text: string): string {
  return visibleLines(text).replace(/\n(?=[^\n\t ])/g, "\n  ");
}
