// Builds the errors for a call that received no usable response.

import { SkeinError } from "../protocol/errors.ts";
import { ForeignResponse, foreignResponseHint } from "../protocol/responses.ts";
import { ProbeMissed } from "./liveness.ts";
import { isSilence, slowMasterHint } from "./transport.ts";

export function noResponse(master: string, error: unknown): SkeinError {
  const why = error instanceof Error ? messageOf(error) : String(error);
  const message = `${master} did not respond: ${why}`;
  return new SkeinError("unreachable", message, { cause: error, ...hintFor(error) });
}

/** For a task, the address in the message of `unreachable` is only that of its worker's tunnel. */
export function outageText({ code, message, cause }: SkeinError): string {
  if (code !== "unreachable") return message;
  return isSilence(cause) ? "The leader did not respond in time." : "No leader can be reached.";
}

/** Overrides the default hint, which assumes that no master is running. */
function hintFor(error: unknown): { hint: string } | undefined {
  if (isSilence(error)) return { hint: slowMasterHint };
  if (error instanceof ForeignResponse) return { hint: foreignResponseHint };
  if (!(error instanceof ProbeMissed)) return undefined;
  return { hint: "The master may be overloaded or down. Check its machine, and retry." };
}

export function gaveUp(error: SkeinError, tries: number, spentMs: number): SkeinError {
  const seconds = (spentMs / 1_000).toFixed(1);
  const message = tries === 1 ? error.message : `${error.message} (${tries} tries, ${seconds} s)`;
  return new SkeinError(error.code, message, { hint: error.hint, ...error.details });
}

/** fetch hides what happened in `cause`. */
function messageOf(error: Error): string {
  const inner = error.cause instanceof Error ? `: ${error.cause.message}` : "";
  return (error.message || error.name) + inner;
}
