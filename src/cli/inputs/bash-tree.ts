// Parses the structure of a line of bash: its statements, pipelines and compound commands. It does not enter substitutions.

import { usageError } from "../text/errors.ts";
import { scanLine } from "./bash-syntax.ts";

/** Pipelines joined by && and ||. */
export interface Statement {
  readonly pipelines: readonly Pipeline[];
  readonly isBackground: boolean;
}

export interface Pipeline {
  /** The operator before it. The first pipeline of a statement has none. */
  readonly operator: string | undefined;
  readonly isNegated: boolean;
  readonly members: readonly Command[];
  /** The position after its last word. */
  readonly end: number;
}

export type Command =
  /** Quoted text and expansions in its words are replaced by the letter x. */
  | { readonly kind: "simple"; readonly words: readonly string[] }
  /** A group, subshell, loop, `if` or `case`. Its conditions are omitted. */
  | { readonly kind: "compound"; readonly bodies: readonly (readonly Statement[])[] }
  | { readonly kind: "function"; readonly name: string; readonly body: Command };

interface Cursor {
  readonly tokens: readonly RegExpExecArray[];
  at: number;
}

const tokenPattern = /;;&?|;&|&&|\|[|&]|&>>?|>>|[<>][&|]?|[;&|()\n]|[^\s;&|()<>]+/g;
const isOperator = /^(?:[;|()\n]|&(?!>)|$)/;
const isRedirection = /^&?[<>]/;
const endsList = /^(?:then|elif|else|fi|do|done|esac|[})]|;[;&]&?|)$/;

export function parseLine(line: string): Statement[] {
  const cursor = { tokens: [...scanLine(line, []).outline.matchAll(tokenPattern)], at: 0 };
  return listUntil(cursor, "");
}

function listUntil(cursor: Cursor, closer: string): Statement[] {
  const statements = list(cursor);
  expect(cursor, closer);
  return statements;
}

function list(cursor: Cursor): Statement[] {
  const statements: Statement[] = [];
  for (skipLineBreaks(cursor); !endsList.test(peek(cursor)); skipLineBreaks(cursor)) {
    const pipelines = [pipeline(cursor, undefined)];
    for (let operator; (operator = accept(cursor, "&&", "||"));)
      pipelines.push(pipeline(cursor, operator));
    statements.push({ pipelines, isBackground: accept(cursor, ";", "&") === "&" });
  }
  return statements;
}

function pipeline(cursor: Cursor, operator: string | undefined): Pipeline {
  skipLineBreaks(cursor);
  let isNegated = false;
  for (let prefix; (prefix = accept(cursor, "!", "time", "-p"));) isNegated ||= prefix === "!";
  const members = [command(cursor)];
  while (accept(cursor, "|", "|&")) members.push(command(cursor));
  const last = cursor.tokens[cursor.at - 1];
  return { operator, isNegated, members, end: (last?.index ?? 0) + (last?.[0].length ?? 0) };
}

function command(cursor: Cursor): Command {
  skipLineBreaks(cursor);
  if (accept(cursor, "function") || peek(cursor, 1) + peek(cursor, 2) === "()") {
    const name = next(cursor);
    if (peek(cursor) + peek(cursor, 1) === "()") cursor.at += 2;
    return { kind: "function", name, body: command(cursor) };
  }
  const bodies = compoundBodies(cursor);
  if (bodies) {
    // Only redirections can follow, each perhaps with the number of a descriptor.
    while (!endsList.test(peek(cursor)) && !isOperator.test(peek(cursor)))
      if (isRedirection.test(next(cursor))) next(cursor);
    return { kind: "compound", bodies };
  }
  const words: string[] = [];
  while (!isOperator.test(peek(cursor))) words.push(next(cursor));
  if (words.length === 0) throw unexpected(cursor);
  return { kind: "simple", words };
}

/** Returns undefined at a simple command. */
function compoundBodies(cursor: Cursor): Statement[][] | undefined {
  if (accept(cursor, "(")) return [listUntil(cursor, ")")];
  if (accept(cursor, "{")) return [listUntil(cursor, "}")];
  if (accept(cursor, "if")) return branches(cursor);
  if (accept(cursor, "case")) return cases(cursor);
  if (accept(cursor, "[[")) {
    skipPast(cursor, "]]");
    return [];
  }
  if (accept(cursor, "while", "until")) listUntil(cursor, "do");
  else if (accept(cursor, "for", "select")) {
    // The variable may be named "do", and so may the words after "in".
    next(cursor);
    skipLineBreaks(cursor);
    if (accept(cursor, "in")) skipPast(cursor, ";", "\n");
    if (skipPast(cursor, "do", "{") === "{") return [listUntil(cursor, "}")];
  } else return undefined;
  return [listUntil(cursor, "done")];
}

function branches(cursor: Cursor): Statement[][] {
  const bodies: Statement[][] = [];
  do {
    listUntil(cursor, "then");
    bodies.push(list(cursor));
  } while (accept(cursor, "elif"));
  if (accept(cursor, "else")) bodies.push(list(cursor));
  expect(cursor, "fi");
  return bodies;
}

function cases(cursor: Cursor): Statement[][] {
  const bodies: Statement[][] = [];
  skipPast(cursor, "in");
  for (skipLineBreaks(cursor); !accept(cursor, "esac"); skipLineBreaks(cursor)) {
    skipPast(cursor, ")");
    bodies.push(list(cursor));
    accept(cursor, ";;", ";&", ";;&");
  }
  return bodies;
}

// ── tokens ───────────────────────────────────────────────────────────────────────────────

/** Returns "" at the end of the line. */
function peek({ tokens, at }: Cursor, ahead = 0): string {
  return tokens[at + ahead]?.[0] ?? "";
}

function next(cursor: Cursor): string {
  const token = peek(cursor);
  if (token === "") throw unexpected(cursor);
  cursor.at++;
  return token;
}

function accept(cursor: Cursor, ...tokens: string[]): string | undefined {
  return tokens.includes(peek(cursor)) ? next(cursor) : undefined;
}

function expect(cursor: Cursor, token: string): void {
  if (peek(cursor) !== token) throw unexpected(cursor);
  cursor.at++;
}

function skipPast(cursor: Cursor, ...tokens: string[]): string {
  while (!tokens.includes(peek(cursor))) next(cursor);
  return next(cursor);
}

function skipLineBreaks(cursor: Cursor): void {
  while (accept(cursor, "\n"));
}

function unexpected(cursor: Cursor) {
  const token = peek(cursor);
  return usageError(
    `--bash: the line ${token === "" ? "is incomplete" : `has an unexpected "${token}"`}.`,
    "Check its syntax with bash -n. If bash accepts it, put it in a script.",
  );
}
