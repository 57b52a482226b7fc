// The types of a task that takes its inputs in batches.

import type { TaskPolicy } from "../options/policy.ts";
import type { Duration } from "../protocol/units/sizes.ts";
import type { FromInput } from "./key-options.ts";
import type { SetupContext, TaskContext } from "./task-context.ts";

/** Which inputs a task takes at once. */
export interface BatchOptions<Input = unknown> {
  /** The most inputs in one batch, up to 2,048. */
  readonly size: number;
  /** How long an input waits for others before a smaller batch starts. The default is "1s". */
  readonly wait?: Duration | undefined;
  /** A field on which all inputs of a batch agree: `{ from: "model" }`. */
  readonly key?: Pick<FromInput<Input>, "from"> | undefined;
  /** Lets a batch hold the inputs of several tenants, which fill it round-robin. It then has no `ctx.tenant`. */
  readonly mixTenants?: boolean | undefined;
}

/** The job that an input of a batch belongs to. */
export interface BatchMember {
  /** The id of the enqueue. For a job that was not enqueued, it is `jobId`. */
  readonly id: string;
  /** The job's id. The inputs of one `ctx.invokeAll` share it. */
  readonly jobId: string;
  /** The job's tenant, if it has one. */
  readonly tenant: string | undefined;
  /** A UUID for this input, which is the same in every batch that it joins, like a `ctx.stepKey`. */
  readonly idempotencyKey: string;
  /** Whether an error would fail this input permanently. */
  readonly isLastAttempt: boolean;
  /** Its outcome will be ignored, because it was cancelled or has ended since the batch first started. */
  readonly isDiscarded: boolean;
}

/** Passed to the `run` of a batch task. It has no steps, waits or invokes. */
export interface BatchContext<Setup = undefined>
  extends
    SetupContext,
    Pick<
      TaskContext<Setup>,
      | "setup"
      | "name"
      | "queue"
      | "fence"
      | "traceparent"
      | "progress"
      | "retryAfter"
      | "setCost"
      | "skein"
    > {
  /** Aborted when the batch times out, its worker shuts down, or all of its inputs are cancelled. */
  readonly signal: AbortSignal;
  /** The tenant of all inputs, if they have one. It is always undefined with `mixTenants`. */
  readonly tenant: string | undefined;
  /** A UUID for this list of inputs. It stays the same until `run` has returned their outcomes, in retries and restarts. If `run` reads it and never returns, a manual retry of those inputs needs `force`. */
  readonly idempotencyKey: string;
  /** The job of each input, in the same order. */
  readonly members: readonly BatchMember[];
}

/** One outcome for each input, in the same order. An `Error` or a rejected promise fails only that input. */
export type BatchOutcomes<Outcome> = readonly Outcome[] | Promise<readonly Outcome[]>;

/** The result of one input. */
export type BatchResult<Outcome> = Exclude<Awaited<Outcome>, Error>;

/** The options of `defineTask` for a task that takes its inputs in batches. It also accepts `input`, a schema for one input. */
export interface BatchTaskOptions<Input, Outcome, Setup, Sent = Input> extends Omit<
  TaskPolicy,
  "gang" | "cache" | "environment"
> {
  /** Letters, digits and _ . : @ # -; unique within its app. */
  readonly name: string;
  /** Which inputs `run` takes at once. */
  readonly batch: BatchOptions<NoInfer<Sent>>;
  /** Runs once per process, before the first batch. Its result becomes `ctx.setup`. */
  readonly setup?: ((ctx: SetupContext) => Setup | Promise<Setup>) | undefined;
  /** The task's code. It receives the inputs of a batch, of which there is at least one, and returns their outcomes. */
  readonly run: (inputs: [Input, ...Input[]], ctx: BatchContext<Setup>) => BatchOutcomes<Outcome>;
}
