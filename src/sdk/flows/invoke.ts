// Submits the child of a `ctx.invoke` or `ctx.invokeAll`. Its label lets a later attempt find it by its step (Q6).

import { refuseRemovedOptions } from "../../options/checker/removed-names.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { endReasons } from "../../protocol/model.ts";
import { namesOf, refusedOptions } from "../../protocol/model/job-options.ts";
import { listLabel, settledList, stepLabel } from "../../protocol/model/steps.ts";
import { outcomesOf, recordedOutcome } from "./child-value.ts";
import type { Skein } from "../skein.ts";
import type { SubmitOptions } from "../spec.ts";
import type { InvokeOptions } from "../step-context.ts";
import { isTask, type Task } from "../task.ts";
import { checkInputList } from "../submit/feed.ts";
import { isOutputs } from "../refs.ts";

interface Invocation {
  readonly name: string;
  readonly task: unknown;
  readonly input: unknown;
  readonly options: unknown;
  readonly isMany: boolean;
  readonly isSettled?: boolean;
}

/** An invoke rejects these options, because only its step may control the identity and the lifetime of its child. */
const refused = [
  "key",
  ...namesOf(refusedOptions("child")),
  "detached",
  "signal",
] satisfies Exclude<keyof SubmitOptions, keyof InvokeOptions>[];

/** Returns the child's id. */
export async function submitInvoked(skein: Skein, invocation: Invocation): Promise<string> {
  const { name, input, isMany } = invocation;
  const task = invokedTask(invocation);
  // The cast is safe, because the submit validates the options.
  const given = (invocation.options ?? {}) as SubmitOptions;
  const mayLookSingle = isMany && (!Array.isArray(input) || input.length === 1);
  const labels = {
    ...given.labels,
    [stepLabel]: name,
    ...(mayLookSingle && { [listLabel]: "true" }),
    ...(invocation.isSettled && { [listLabel]: settledList }),
  };
  const options = { ...given, labels };
  const job = isMany
    ? await skein.map(task, input as Iterable<unknown>, options)
    : await skein.submit(task, input, options);
  return job.id;
}

/** @throws SkeinError `invalid` */
export function invokedTask(invocation: Invocation): Task<unknown, unknown> {
  const { name, task, input, options, isMany } = invocation;
  const step = JSON.stringify(name);
  if (!isTask(task)) {
    throw new SkeinError("invalid", `The step ${step} invokes something that is not a task.`, {
      hint: "Use ctx.invoke(name, task, input), with a task from defineTask.",
    });
  }
  refuseRemovedOptions(options);
  if (isMany && !isOutputs(input)) checkInputList(input, task.name);
  const option = refused.find((one) => Reflect.get(Object(options), one) !== undefined);
  // The task's schema checks the input.
  if (option === undefined) return task as Task<unknown, unknown>;
  throw new SkeinError(
    "invalid",
    `The step ${step} has the option ${option}, which invoke does not accept.`,
    {
      hint: "Remove it. The step name already ensures that the child runs once.",
    },
  );
}

/**
 * With `whole`, the child may be a retry, and the successes of its earlier runs are included at their original positions
 * (Q14).
 */
export async function invokedResults(
  skein: Skein,
  child: string,
  { whole, isSettled }: { readonly whole: boolean; readonly isSettled: boolean },
): Promise<unknown[]> {
  try {
    return await (isSettled
      ? settledOutcomes(skein, child, whole)
      : skein.job(child).results({ whole }));
  } catch (cause) {
    if (!(whole && cause instanceof SkeinError && cause.code === "not_found")) throw cause;
    const hint =
      "Cancel the job. Retry it with --from-start --force if all of its steps are safe to repeat.";
    throw new SkeinError("archive_gone", cause.message, { cause, hint });
  }
}

/**
 * Recorded outcomes are final, so every input must have an outcome, and no outcome may be caused by the parent's own end.
 */
async function settledOutcomes(skein: Skein, child: string, whole: boolean): Promise<unknown[]> {
  const [{ incomplete }, outcomes] = await Promise.all([
    skein.client.job(child),
    outcomesOf(skein, child, whole),
  ]);
  const { name, text } = endReasons.parentEnded;
  const isOrphan = outcomes.some(({ reason }) => reason === name);
  if (!incomplete && !isOrphan) return outcomes.map(recordedOutcome);
  const why = isOrphan ? `because ${text}` : "before all its inputs were sent";
  throw new SkeinError("task_failed", `Job ${child} was stopped ${why}.`, {
    hint: `For details, run skein why ${child}.`,
  });
}
