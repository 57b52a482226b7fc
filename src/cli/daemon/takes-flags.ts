// The options that say which jobs a worker takes.

import type { Command } from "commander";
import { namePattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { Takes } from "../../protocol/model/workers.ts";
import { collected, wholeNumber } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

export interface TakesFlags {
  readonly queue?: readonly string[] | undefined;
  readonly priorityMin?: number | undefined;
  readonly priorityMax?: number | undefined;
}

export function takesOptions(command: Command): Command {
  const priority = wholeNumber(-1_000, 1_000);
  return command
    .option("--queue <name>", "accept only jobs from this queue; may be repeated", collected)
    .option("--priority-min <n>", "accept only jobs with at least this priority", priority)
    .option("--priority-max <n>", "accept only jobs with at most this priority", priority);
}

/** Checks the options, and returns them as arguments for `skein worker`. */
export function takesWords(flags: TakesFlags): string[] {
  const { queues = [], priorityMin, priorityMax } = takesOf(flags) ?? {};
  return [
    ...queues.flatMap((name) => ["--queue", name]),
    ...(priorityMin === undefined ? [] : ["--priority-min", String(priorityMin)]),
    ...(priorityMax === undefined ? [] : ["--priority-max", String(priorityMax)]),
  ];
}

/** Returns undefined for a worker that takes any job. */
export function takesOf({ queue, priorityMin, priorityMax }: TakesFlags): Takes | undefined {
  const queues = [...new Set(queue)];
  const wrong = queues.find((name) => !namePattern.test(name));
  if (wrong !== undefined) {
    const hint = "Repeat the option for each queue: --queue mail --queue hooks";
    throw usageError(`--queue: ${JSON.stringify(wrong)} is not a valid queue name.`, hint);
  }
  if (queues.length > limits.workerQueuesMax) {
    const hint = "Divide them among several workers.";
    throw usageError(`A worker can specify at most ${limits.workerQueuesMax} queues.`, hint);
  }
  if ((priorityMin ?? -Infinity) > (priorityMax ?? Infinity)) {
    const message = "--priority-min is above --priority-max, so the worker would accept no jobs.";
    throw usageError(message, "Swap the values, or omit one.");
  }
  const takes = {
    ...(queues.length > 0 && { queues }),
    ...(priorityMin !== undefined && { priorityMin }),
    ...(priorityMax !== undefined && { priorityMax }),
  };
  return Object.keys(takes).length > 0 ? takes : undefined;
}
