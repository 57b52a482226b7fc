// Turns an error into a message (what happened, why, and how to fix it) and an exit code.

import { isNoSpace, systemCode } from "../../lib/files/no-space.ts";
import { SkeinError, type ErrorCode } from "../../protocol/errors.ts";
import { visibleLines, visibleMessage } from "../../text/visible-text.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { PipeClosed } from "../process/io.ts";
import type { Style } from "./style.ts";
import { wrapped } from "./wrap.ts";

/** Ends a command with an exit code and no further message. */
export class Quit extends Error {
  override readonly name = "Quit";
  readonly exit: number;

  constructor(exit: number) {
    super(`exit ${exit}`);
    this.exit = exit;
  }
}

/** Errors whose title would add nothing to their message. */
const selfExplaining: ReadonlySet<ErrorCode> = new Set([
  "usage",
  "bad_request",
  "invalid",
  "not_found",
  "history_gone",
  "conflict",
  "unreachable",
  "unknown_service",
  "start_failed",
]);

/** System errors that mean the user gave an unusable path. */
const pathErrors: ReadonlySet<string> = new Set([
  "EACCES",
  "EEXIST",
  "EISDIR",
  "ENOENT",
  "ENOTDIR",
  "EPERM",
  "EROFS",
]);

export function usageError(message: string, hint?: string): SkeinError {
  return new SkeinError("usage", message, hint === undefined ? {} : { hint });
}

export function exitCodeOf(thrown: unknown): number {
  const error = firstOf(thrown);
  if (error instanceof Quit) return error.exit;
  if (error instanceof PipeClosed) return exitCodes.pipe;
  if (error instanceof SkeinError) return error.kind.exit;
  if (isNoSpace(error)) return exitCodes.limit;
  return pathErrors.has(systemCode(error)) ? exitCodes.usage : exitCodes.internal;
}

/** Returns the text for stderr, or "" for a silent exit. */
export function describeError(error: unknown, style: Style, debug: boolean): string {
  if (error instanceof Quit || error instanceof PipeClosed) return "";
  const lines = linesOf(error, style);
  if (debug) lines.push("", style.dim(stackOf(error)));
  // An error may quote an argument, and the user may have put a token in the wrong place.
  return lines.map((line) => `${line.replace(/skn_[\w-]{8,}/g, "skn_…")}\n`).join("");
}

/** Unwraps the original error from the cleanup errors that followed it. */
function firstOf(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  if (error.name === "BadText" && "hint" in error)
    return usageError(error.message, String(error.hint));
  // `await using` throws a SuppressedError if disposal fails while another error is propagating.
  if ("suppressed" in error) return firstOf(error.suppressed);
  const inner: unknown = error instanceof AggregateError ? error.errors[0] : undefined;
  return inner === undefined ? error : firstOf(inner);
}

function linesOf(thrown: unknown, style: Style): string[] {
  const error = firstOf(thrown);
  if (error instanceof SkeinError) return skeinLines(error, style);
  if (error instanceof Error && "syscall" in error) return systemLines(error, style);
  return bugLines(error, style);
}

const systemErrorTexts: Readonly<Record<string, readonly [what: string, fix: string]>> = {
  EACCES: ["permission denied", "Change its permissions, or choose another location."],
  EDQUOT: ["disk quota exceeded", "Free up space, or choose another location."],
  EEXIST: ["it already exists", "Choose another name."],
  EFBIG: [
    "the file size limit was reached",
    "Raise the limit (ulimit -f), or choose another location.",
  ],
  EISDIR: ["it is a directory", "Specify a file."],
  ENOENT: ["no such file or directory", "Correct the path, or create the directory first."],
  ENOSPC: ["no space left on device", "Free up space, or choose another location."],
  ENOTDIR: ["part of the path is not a directory", "Correct the path."],
  EPERM: ["not permitted", "Change its permissions, or choose another location."],
  EROFS: ["the disk is read-only", "Choose another location."],
};

/** Describes an operating system error, such as a denied path or a full disk. */
function systemLines(error: Error, style: Style): string[] {
  const { path }: NodeJS.ErrnoException = error;
  const words = systemErrorTexts[systemCode(error)];
  if (!words || path === undefined) {
    const fix = "Check the path, its permissions, and the free space there.";
    return [...headLines(error.message, style), ...block("fix", fix, style)];
  }
  return [...headLines(`${path}: ${words[0]}.`, style), ...block("fix", words[1], style)];
}

function skeinLines(error: SkeinError, style: Style): string[] {
  const { fields = [], instance } = error.details;
  const told = selfExplaining.has(error.code) || same(error.message, error.kind.title);
  const what = told ? error.message : error.kind.title;
  const why = told ? undefined : error.message;
  // The request id finds the line in the master's log, which helps only with internal errors.
  const id = instance === undefined || error.kind.exit < 70 ? "" : ` (request ${instance})`;
  const lines = headLines(what + id, style);
  if (why !== undefined) lines.push(...block("why", why, style));
  for (const { pointer, detail } of fields) {
    const text = `${pointer === "" ? "(whole)" : pointer}  ${detail}`;
    if (!error.message.includes(detail)) lines.push(...block("", text, style));
  }
  if (error.hint !== "") lines.push(...block("fix", error.hint, style));
  if (!told) lines.push(...block("more", `skein explain ${error.code}`, style));
  return lines;
}

function bugLines(error: unknown, style: Style): string[] {
  const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  return [
    ...headLines("Internal error in the CLI", style),
    ...block("why", text, style),
    ...block("fix", "Run it again with --debug and report what it prints.", style),
  ];
}

const blockIndent = 7;

function block(name: string, text: string, style: Style): string[] {
  const room = style.width - blockIndent;
  const [first = "", ...rest] = visibleLines(text)
    .split("\n")
    .flatMap((line) => wrapped(line, room));
  return [`  ${style.dim(name.padEnd(4))} ${first}`, ...rest.map((line) => `       ${line}`)];
}

function headLines(what: string, style: Style): string[] {
  const [first = "", ...rest] = `error: ${visibleMessage(what)}`
    .split("\n")
    .flatMap((line) => wrapped(line, style.width));
  const head = `${style.red("error:")} ${style.bold(first.slice("error: ".length))}`;
  return [head, ...rest.map((line) => style.bold(line))];
}

function same(a: string, b: string): boolean {
  const bare = (text: string) => text.replace(/[.\s]+$/, "").toLowerCase();
  return bare(a) === bare(b);
}

/** A chain of causes may be circular. */
function stackOf(error: unknown, causesLeft = 16): string {
  if (!(error instanceof Error)) return String(error);
  const cause =
    error.cause === undefined || causesLeft === 0
      ? ""
      : `\ncaused by: ${stackOf(error.cause, causesLeft - 1)}`;
  return (error.stack ?? error.message) + cause;
}

/** A script that still runs `resume --restored` must not conclude that its schedules and hooks are running. */
export function nothingRestored(what: "schedule" | "hook") {
  return usageError(
    `No ${what} was paused by a restore. Since 0.12.0, the acknowledgement of the loss resumes it.`,
    "skein journal acknowledge",
  );
}
