// The names in a task's context, and the options of `runTask`, for `checkCall`.

import { contextSignatures } from "../options/context-signatures.ts";
import { booleans, names, withRule, type Names } from "../options/checker/signature.ts";
import { invalid } from "../protocol/errors.ts";
import { removed } from "../options/checker/removed-names.ts";
import type { TaskContext } from "../sdk/task-context.ts";
import type { RunTaskOptions } from "./run-task-types.ts";

// Object.keys loses the types of the keys.
const calls = Object.keys(contextSignatures) as (keyof typeof contextSignatures)[];

export const contextNames = withRule(
  {
    ...names(...calls, "log", "worker", "signal", "job", "task", "attempt", "fence"),
    ...names("traceparent", "setup", "name", "id", "queue", "enqueuedAt", "failures"),
    ...names("maxAttempts", "tenant", "gang", "skein"),
    ...booleans("isLastAttempt"),
    labels: "record",
  },
  (given) => {
    for (const name of Object.keys(given))
      if (name === "save" || name === "saved") throw removed(`ctx.${name}`);
  },
) satisfies Names<TaskContext<unknown>>;

export const runTaskNames = withRule(
  {
    events: "record",
    eventDelays: "record",
    children: "record",
    steps: "record",
    advanceDate: "boolean",
    cancelAt: true,
    context: contextNames,
  } as const,
  ({ steps }) => {
    for (const [name, stub] of Object.entries(steps ?? {})) {
      if (typeof stub === "function") continue;
      throw invalid(`The stub of step ${name} is not a function.`, "Write () => value.");
    }
  },
) satisfies Names<RunTaskOptions>;
