// Formats command lines. A formatted line can be pasted into a shell and yields the same
// arguments. It cannot control a terminal, because control characters are escaped with the $'…' quoting of
// bash, zsh, and ksh.

import { unseen } from "../visible-text.ts";

/** The longest command line shown in lists. */
const lineCharsMax = 300;

const plain = /^[\w@%+:,./-][\w@%+=:,./-]*$/;
const named: Readonly<Record<string, string>> = { "\n": "\\n", "\t": "\\t", "\r": "\\r" };

/** Quotes one argument for a shell. */
export function shellWord(text: string): string {
  if (plain.test(text)) return text;
  if (!unseen.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  return `$'${text.replace(/[\\']/g, "\\$&").replace(new RegExp(unseen, "gu"), escaped)}'`;
}

/** Quotes the last argument of a command, which must not be read as an option. */
export function shellOperand(text: string): string {
  return text.startsWith("-") ? `-- ${shellWord(text)}` : shellWord(text);
}

/** Escapes have a fixed length, so the next character is never read as part of one. */
function escaped(mark: string): string {
  const code = mark.codePointAt(0) ?? 0;
  if (named[mark] !== undefined) return named[mark];
  if (code < 0x80) return `\\${code.toString(8).padStart(3, "0")}`;
  // No shell can pass on a lone surrogate.
  if (code >= 0xd800 && code <= 0xdfff) return "\ufffd";
  return `\\u${code.toString(16).padStart(4, "0")}`;
}

export function commandLine([program = "", ...rest]: readonly string[]): string {
  // A shell would read a first word that contains "=" as a variable assignment.
  const first =
    program.includes("=") && !unseen.test(program)
      ? `'${program.replaceAll("'", "'\\''")}'`
      : shellWord(program);
  return [first, ...rest.map(shellWord)].join(" ");
}

/** The command line, truncated for lists. */
export function shortCommandLine(argv: readonly string[]): string {
  let line = "";
  for (const argument of argv) {
    const word = shellWord(argument.slice(0, lineCharsMax + 1));
    line += line === "" ? word : ` ${word}`;
    if (line.length > lineCharsMax) break;
  }
  return shortLine(line);
}

export function shortLine(line: string): string {
  return line.length > lineCharsMax ? `${line.slice(0, lineCharsMax)}…` : line;
}

/** The inverse of `commandLine`. It also reads a line that was truncated inside quotes. */
export function argumentsOf(line: string): string[] {
  const words = [""];
  const pieces = /\$'((?:\\.|[^'\\])*)'?|'([^']*)'?|\\?(.)/gs;
  for (const [piece, escapes, quoted, bare] of line.matchAll(pieces)) {
    const text = escapes?.replace(/\\(?:[0-7]{3}|u\w{4}|.)/g, unescaped) ?? quoted ?? bare;
    words.push(piece === " " ? "" : `${words.pop()}${text}`);
  }
  return words;
}

function unescaped(escape: string): string {
  if (escape.length === 2)
    return Object.keys(named).find((mark) => named[mark] === escape) ?? escape.slice(1);
  return String.fromCharCode(
    escape[1] === "u" ? parseInt(escape.slice(2), 16) : parseInt(escape.slice(1), 8),
  );
}

/** The default name of a task that runs a program. */
export function programName(program: string): string {
  const base = program.slice(program.lastIndexOf("/") + 1);
  const name = base.replace(/[^A-Za-z0-9_.:@#-]/g, "_");
  return (/^[A-Za-z0-9_]/.test(name) ? name : `command${name}`).slice(0, 128);
}
