// Wraps messages and suggested commands at spaces, but never inside a command that the user may copy.

import { widthOf, type Style } from "./style.ts";

/**
 * Wraps text to `width` columns, keeping its indentation. Text in backticks and overlong words are not
 * broken.
 */
export function wrapped(text: string, width: number): string[] {
  if (widthOf(text) <= width) return [text];
  const [indent = ""] = /^ */.exec(text) ?? [];
  const lines: string[] = [];
  let line = "";
  for (const [word] of text.matchAll(/(?:`[^`]*`|\S)+/g)) {
    const longer = line === "" ? indent + word : `${line} ${word}`;
    if (line !== "" && widthOf(longer) > width) {
      lines.push(line);
      line = indent + word;
    } else line = longer;
  }
  return [...lines, line];
}

/** A suggested next command and its purpose. */
export type Suggestion = readonly [what: string, command: string];

/** Puts the steps on one line if they fit, and otherwise on one line each. */
export function stepLines(steps: readonly Suggestion[], width: number): string[] {
  const all = steps.map(([what, command]) => `${what}: ${command}`).join("   ");
  if (widthOf(all) <= width) return [all];
  const room = Math.max(...steps.map(([what]) => what.length)) + 1;
  return steps.map(([what, command]) => `${`${what}:`.padEnd(room)} ${command}`);
}

/** Like `stepLines`, joined into newline-terminated text. */
export function stepsText(steps: readonly Suggestion[], style: Style): string {
  return stepLines(steps, style.width)
    .map((line) => `${line}\n`)
    .join("");
}

/** Like `wrapped`, joined into newline-terminated text. */
export function linesOf(text: string, style: Style): string {
  return wrapped(text, style.width)
    .map((line) => `${line}\n`)
    .join("");
}

/** Puts a sentence and its command on one line if they fit. */
export function adviceText(
  { text, command }: { readonly text: string; readonly command: string },
  style: Style,
): string {
  if (widthOf(`${text}   ${command}`) <= style.width) return `${text}   ${style.bold(command)}\n`;
  return `${linesOf(text, style)}  ${style.bold(command)}\n`;
}
