// The views of steps, waits and undos.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { endStates, jobStates } from "../model.ts";

/** A wait that has not ended. It is a `ctx.sleep`, a `ctx.waitFor` or a `ctx.invoke`. */
export const waitSchema = lazyObject(() => ({
  name: z.string(),
  kind: z.enum(["sleep", "event", "child"]),
  /** This sleep lasts until the step with its name gets these limits. */
  limits: z.array(z.string()).optional(),
  /** Its deadline. It is null for a child and for limits. */
  until: z.string().nullable(),
  /** This sleep is the backoff of the step with its name. */
  isBackoff: z.literal(true).optional(),
}));
export type WaitView = z.infer<typeof waitSchema>;

const errorSchema = z.object({
  name: z.string(),
  message: z.string(),
  hint: z.string().optional(),
});

/** One run of a step's function that was recorded. */
const trySchema = lazyObject(() => ({
  /** The attempt that ran it, and the version of its app. Both are absent for an inherited step. */
  attempt: z.int().optional(),
  version: z.string().optional(),
  /** When the function began, by the masters' clock. Absent for an inherited step, and without `runMs`. */
  started: z.string().optional(),
  /** Absent if the worker or the cluster's feature level was older than 0.8.0. */
  runMs: z.int().optional(),
  recorded: z.string(),
  /** Only the error of a step's last try has a stack and a cause. */
  error: errorSchema
    .extend({ stack: z.string().optional(), cause: errorSchema.optional() })
    .optional(),
  /** The step has `once`, and this try has withdrawn its start with `noEffect`. */
  noEffect: z.literal(true).optional(),
}));
export type TryView = z.infer<typeof trySchema>;

export const stepSchema = lazyObject(() => ({
  name: z.string(),
  kind: z.enum(["step", "sleep", "event", "child"]),
  /** `abandoned` is a wait that was open when its task ended. An event is `done` as soon as it has arrived. */
  state: z.enum(["waiting", "done", "failed", "timed_out", "abandoned"]),
  /** When a wait began. It is null for a step, and for an event that nothing had waited for. */
  began: z.string().nullable(),
  ended: z.string().nullable(),
  /** The deadline of a sleep or of the wait for an event. */
  until: z.string().optional(),
  /** The id of the job that an `invoke` has made. */
  child: z.string().optional(),
  /** The recorded value as JSON, with its tags. A large one has `stored` instead. */
  value: z.unknown().optional(),
  stored: z.object({ hash: z.string(), size: z.int() }).optional(),
  /** Why the step's value could not be recorded. */
  unrecorded: z.string().optional(),
  /** The error of its latest try. A step that has tries left is `failed` until the next one ends. */
  error: errorSchema.optional(),
  /** How often the step has thrown. */
  failures: z.int().optional(),
  /** When the start of a step with `once` was recorded. Its state is `waiting` or `abandoned` until it has an outcome. */
  started: z.string().optional(),
  /** The step has `once`, and its attempt has ended without recording an outcome. It may have taken effect. */
  outcomeUnknown: z.literal(true).optional(),
  /** The task has closed this wait, or ended this step's tries, with `ctx.stopWaiting`. */
  stopped: z.literal(true).optional(),
  /** The step had tries left, but the function stopped it, or ended after a sleep or an event. */
  triesDropped: z.literal(true).optional(),
  /** A replay of the same code did not reach this call, or gave up waiting for it. */
  skipped: z.literal(true).optional(),
  /** For a step: its tries, oldest first. */
  tries: z.array(trySchema).optional(),
  /** The step that this one is nested in. */
  parent: z.string().optional(),
  /** How the child has ended. Absent until then, and if it is no longer retained. */
  childState: z.enum(endStates).optional(),
  /** It ended in the job that this one retries. Its times are those of the retry's creation. */
  inherited: z.literal(true).optional(),
}));
export type StepView = z.infer<typeof stepSchema>;

/** A step whose function has run for a second or more, and that has no record yet. */
const runningSchema = z.object({ name: z.string(), attempt: z.int(), started: z.string() });
export type RunningStepView = z.infer<typeof runningSchema>;

/** A time in which a step could not begin: a recorded backoff, or the wait for the acknowledgement of lost commits. */
const delaySchema = lazyObject(() => ({
  /** The empty name stands for the entire function of an undo. */
  name: z.string(),
  cause: z.enum(["backoff", "loss"]),
  began: z.string(),
  /** Null if it is still open, or was when the task ended. */
  ended: z.string().nullable(),
}));
export type StepDelayView = z.infer<typeof delaySchema>;

export const undoSchema = lazyObject(() => ({
  task: z.int(),
  /** The undo's job, or its latest retry. It is null while the undo is pending. */
  job: z.string().nullable(),
  state: z.enum(["pending", ...jobStates]),
  /** For an undo that cannot start yet: a phrase that completes "It waits for". */
  waitsFor: z.string().optional(),
}));
export type UndoView = z.infer<typeof undoSchema>;

export const stepsSchema = lazyObject(() => ({
  job: z.string(),
  task: z.int(),
  /** In the order in which they were first recorded. */
  items: z.array(stepSchema),
  delays: z.array(delaySchema).optional(),
  /** Up to 20 steps, in the order of their beginnings. Only the leader knows them, so a standby omits this. */
  running: z.array(runningSchema).optional(),
  /** The times at which the task was held and then retried manually. Absent if there are none. */
  released: z.array(z.string()).optional(),
  /** When the task ended. Absent until then. */
  ended: z.string().optional(),
  undo: undoSchema.optional(),
  /** The reason that the items may be incomplete. */
  partial: z.string().optional(),
}));
export type StepsView = z.infer<typeof stepsSchema>;
