// The context of a task that declares its `events` or `emits`.

import type { StepContext } from "./step-context.ts";
import type { TaskContext } from "./task-context.ts";
import type { Json } from "./values/types.ts";

/**
 * The context of a task that declares its `events` or `emits`. Use it to annotate a helper whose calls should be
 * checked too. A helper that takes a `TaskContext` also accepts it.
 */
export interface TypedContext<Events, Emitted = unknown, Setup = undefined> extends Omit<
  TaskContext<Setup>,
  "waitFor" | "stopWaiting" | "emit"
> {
  /** Returns the value of the job's event with this name, or null after the timeout. */
  readonly waitFor: unknown extends Events
    ? StepContext["waitFor"]
    : ReadEvent<Events, [options: Parameters<StepContext["waitFor"]>[1]]>;
  /** Stops waiting for an event. Returns the event if it has already arrived, and otherwise null. To stop a step, pass the type of its value. */
  readonly stopWaiting: unknown extends Events
    ? StepContext["stopWaiting"]
    : StopStep & ReadEvent<Events, []>;
  /** Sends up to 1 MiB of JSON to the readers of `job.stream()`. Call it inside a step. */
  emit(this: void, value: Emitted): void;
}

/**
 * The second signature checks an explicit type argument against the declaration. The compiler also compares
 * overloads without their type parameters, which keeps this context assignable to `TaskContext`.
 */
interface ReadEvent<Events, Rest extends unknown[]> {
  <Name extends Extract<keyof Events, string>>(
    name: Name,
    ...rest: Rest
  ): Promise<Received<Events[Name]> | null>;
  <Value = unknown>(name: NamesOf<Events, Value>, ...rest: Rest): Promise<Value | null>;
}

/** The type argument is required, because otherwise a misspelled event name would be accepted as the name of a step. */
type StopStep = <Value = never>(
  step: [Value] extends [never] ? never : string,
) => Promise<NoInfer<Value> | null>;

/** An event that is sent without a value arrives as true. */
type Received<Value> = Value extends void ? true : Json<Value>;

type NamesOf<Events, Value> = Extract<
  keyof { [Name in keyof Events as Received<Events[Name]> extends Value ? Name : never]: 0 },
  string
>;
