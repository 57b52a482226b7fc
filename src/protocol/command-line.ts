// A command as people type it. What is shown can be pasted into a shell and gives the same arguments again, and it
// cannot steer a terminal: control characters are written as escapes, in the quotes of bash, zsh and ksh.

import type { CommandCode } from "./model.ts";

/** So much of a command line stands in lists. */
const lineCharsMax = 300;

const plain = /^[\w@%+:,./-][\w@%+=:,./-]*$/;
/** Controls, marks that turn the direction of writing, separators that end a line, and halves of characters. */
const unseen = /\p{Cc}|[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]|\p{Cs}/u;
const named: Readonly<Record<string, string>> = { "\n": "\\n", "\t": "\\t", "\r": "\\r" };

/** One argument as a word of a shell. */
export function shellWord(text: string): string {
  if (plain.test(text)) return text;
  if (!unseen.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  return `$'${text.replace(/[\\']/g, "\\$&").replace(new RegExp(unseen, "gu"), escaped)}'`;
}

/** Escapes of a fixed length: whatever follows is not taken for a part of them. */
function escaped(mark: string): string {
  const code = mark.codePointAt(0) ?? 0;
  if (named[mark] !== undefined) return named[mark];
  if (code < 0x80) return `\\${code.toString(8).padStart(3, "0")}`;
  // Half a character is no text: no shell could pass it on.
  if (code >= 0xd800 && code <= 0xdfff) return "\ufffd";
  return `\\u${code.toString(16).padStart(4, "0")}`;
}

/** All arguments, the program first. */
export function commandLine([program = "", ...rest]: readonly string[]): string {
  // A shell takes a first word with "=" for a variable.
  const first = program.includes("=")
    ? `'${program.replaceAll("'", "'\\''")}'`
    : shellWord(program);
  return [first, ...rest.map(shellWord)].join(" ");
}

/** The same for lists: no longer than they can show. */
export function shortCommandLine(argv: readonly string[]): string {
  let line = "";
  for (const argument of argv) {
    const word = shellWord(argument.slice(0, lineCharsMax + 1));
    line += line === "" ? word : ` ${word}`;
    if (line.length > lineCharsMax) return `${line.slice(0, lineCharsMax)}…`;
  }
  return line;
}

/** What a list calls a job: its command, unless whoever submitted it gave it a name of its own. */
export function jobTitle(job: {
  readonly task: string;
  readonly command?: string | undefined;
}): string {
  if (job.command === undefined) return job.task;
  const [program = ""] = job.command.split(" ");
  return programName(program) === job.task ? job.command : job.task;
}

/** The name of a task that runs a program and was given none. */
export function programName(program: string): string {
  const base = program.slice(program.lastIndexOf("/") + 1);
  const name = base.replace(/[^A-Za-z0-9_.:@#-]/g, "_");
  return (/^[A-Za-z0-9_]/.test(name) ? name : `command${name}`).slice(0, 128);
}

/**
 * The arguments of one task, with its input in the place of what stands for it. `input` is a line of JSON.
 *
 * `{}` is the input: a string as its text, anything else as JSON. With `fill: "fields"` `{name}` is the field of that
 * name, too; what names no field stays as it is. A value is never looked through again.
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

/** An empty cell is null in some tables. */
function fieldText(value: unknown): string {
  if (value === null) return "";
  return typeof value === "string" ? value : JSON.stringify(value);
}

function plainText(input: string): string {
  const value = input.startsWith('"') ? parsed(input) : undefined;
  return typeof value === "string" ? value : input;
}

function parsed(input: string): unknown {
  try {
    return JSON.parse(input);
  } catch {
    // Nobody has looked at it before: what is no JSON is handed on as it came.
    return undefined;
  }
}
