// How a retry policy without a limit is represented. This file is part of every bundle.

/**
 * Stands for `undoRetry: { attempts: Infinity }` in specs, orders and views, because JSON has no Infinity. A task's
 * count of failures stops far below it.
 */
export const unlimitedAttempts = 2_147_483_647;

/** Converts a policy's `attempts` to the value that a program would write, which may be Infinity. */
export function attemptsAsNumber(attempts: number): number {
  return attempts === unlimitedAttempts ? Infinity : attempts;
}
