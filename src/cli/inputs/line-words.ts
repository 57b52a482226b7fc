// Splits a shell line into commands and words, for diagnostics. Nothing is expanded, and nothing runs from the result.

import { scanLine } from "./bash-syntax.ts";

const tokens = /(&?>[>&|]?|<+)|([;&|()`\n])|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^\s;&|()`<>'"\\])+/gs;
const quoting = /'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)/gs;

/** The words that may precede the name of a program. */
export const prefixes = /^(?:\w+=.*|[!{]|if|elif|then|else|do|while|until)$/s;
/** These programs run none of their operands. */
export const utilities =
  /^(?:cat|cp|mv|rm|ln|ls|tee|touch|chmod|echo|printf|test|\[+|[ef]?grep|rg|wc|head|tail|cut|sort|diff|cmp|tar|g?zip|rsync|git|\w+sum)$/;

/** A redirection operator is a word of its own. */
export function commandsOf(line: string): string[][] {
  const { syntax } = scanLine(line, []);
  const isText = (at: number) => ["comment", "document", "literal"].includes(syntax[at] ?? "");
  const code = line.replace(/./g, (char, at: number) => (isText(at) ? " " : char));
  const commands: string[][] = [[]];
  const substituted: string[][] = [];
  const unquoted = (_: string, single?: string, double?: string, escaped = "") => {
    const inner = double?.match(/\$\((.*)/s)?.[1];
    if (inner) substituted.push(...commandsOf(inner));
    return single ?? double ?? escaped;
  };
  for (const [word, operator, end] of code.replaceAll("\\\n", "").matchAll(tokens)) {
    if (end) commands.push([]);
    else commands.at(-1)?.push(operator ?? word.replace(quoting, unquoted));
  }
  return [...commands, ...substituted].filter((words) => words.length > 0);
}
