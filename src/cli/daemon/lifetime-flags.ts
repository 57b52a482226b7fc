// The options that make a worker exit on its own.

import type { Command } from "commander";
import { parseDuration } from "../../protocol/units/sizes.ts";
import type { Environment } from "../../sdk/locate.ts";
import { usageError } from "../text/errors.ts";

export interface LifetimeFlags {
  readonly idleExit?: string | undefined;
  readonly timeLimit?: string | undefined;
}

export interface Lifetime {
  readonly idleMs: number | undefined;
  /** The time from now by which the worker must have exited. */
  readonly limitMs: number | undefined;
}

export function lifetimeOptions(command: Command): Command {
  return command
    .option("--idle-exit <time>", "exit after this long without a task, once its data is copied")
    .option(
      "--time-limit <time>",
      "drain in time to exit within this long, or by SLURM_JOB_END_TIME if that is earlier",
    );
}

/** Checks the options, and returns them as arguments for `skein worker`. */
export function lifetimeWords(flags: LifetimeFlags): string[] {
  lifetimeOf(flags);
  return [
    ...(flags.idleExit === undefined ? [] : ["--idle-exit", flags.idleExit]),
    ...(flags.timeLimit === undefined ? [] : ["--time-limit", flags.timeLimit]),
  ];
}

/** @throws SkeinError `invalid` or `usage` */
export function lifetimeOf(
  flags: LifetimeFlags,
  env: Environment = {},
  wall = Date.now(),
): Lifetime {
  // An end time in the past was inherited from a Slurm allocation that this process has outlived.
  const allocatedMs = Number(env["SLURM_JOB_END_TIME"]) * 1_000 - wall;
  const requestedMs = positiveMs(flags.timeLimit, "--time-limit");
  return {
    idleMs: positiveMs(flags.idleExit, "--idle-exit"),
    limitMs: allocatedMs > 0 ? Math.min(allocatedMs, requestedMs ?? Infinity) : requestedMs,
  };
}

function positiveMs(text: string | undefined, flag: string): number | undefined {
  const ms = text === undefined ? undefined : parseDuration(text, flag);
  if (ms !== 0) return ms;
  throw usageError(
    `${flag} must be longer than 0 s.`,
    "Specify a duration such as 5m, or omit the option.",
  );
}
