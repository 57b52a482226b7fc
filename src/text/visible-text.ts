// Makes users' text safe to show. A character that would steer a terminal, begin a row or reverse the words
// around it is written as JSON would escape it, so that people see that it is there.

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

/** Many programs color their errors. Written out, those codes would bury the words. */
export function withoutColours(text: string): string {
  return text.replace(colours, "");
}

/** For text that has lines of its own, such as a stack. Each state of a progress bar becomes a line. */
export function visibleLines(text: string): string {
  return visibleText(withoutColours(text).replace(/\r\n?/g, "\n"), "\n\t");
}

/** The later lines of a message are indented, so that none can pass for a line of Skein's. */
export function visibleMessage(text: string): string {
  return visibleLines(text).replace(/\n(?=[^\n\t ])/g, "\n  ");
}
