// Determines whether a command's result has its complete output. A task that an operator has marked as succeeded may have
// any value, so nothing here trusts the result's type.

import type { CommandResult } from "../model.ts";

// This layer is compiled without the types of any runtime.
declare const TextEncoder: new () => { encode(text: string): Uint8Array };

/** A result keeps this much of the end of stdout, and an error as much of both streams. */
export const outputTailBytes = 4 * 1_024;

/** The prefix of the warning in a command's log. `skein map` uses it to print the warning only once. */
export const stdoutSecretMark = "[skein] Stdout contains the secret in ";

/** Whether the result's `stdout` differs from what the command printed. */
export function hasPartialStdout(result: unknown): boolean {
  const { stdout, stdoutBytes } = fieldsOf(result);
  if (typeof stdout !== "string") return false;
  // Workers up to version 0.9.0 never report the size.
  if (stdoutBytes === undefined) return isFullTail(stdout);
  return stdoutBytes !== new TextEncoder().encode(stdout).length || stdout.includes("\ufffd");
}

/** The exact bytes of stdout, if the result has all of them. */
export function wholeStdoutOf(result: unknown): Uint8Array | undefined {
  const { stdout } = fieldsOf(result);
  const isExact =
    typeof stdout === "string" && !stdout.includes("\ufffd") && !hasPartialStdout(result);
  return isExact ? new TextEncoder().encode(stdout) : undefined;
}

/** A tail does not begin in the middle of a character, so a full one may be three bytes short. */
export function isFullTail(text: string): boolean {
  return new TextEncoder().encode(text).length >= outputTailBytes - 3;
}

function fieldsOf(result: unknown): Partial<Record<keyof CommandResult, unknown>> {
  return typeof result === "object" && result !== null ? result : {};
}
