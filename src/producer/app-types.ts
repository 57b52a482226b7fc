// Reads the names, inputs, results, events and emitted values of tasks from the type of the module that exports them.

import type { JobToEnqueue, NamedJob, NamedSendOptions } from "../client/named/types.ts";
import type { Task } from "../sdk/task.ts";

/** Without the type of an app, every name and input is allowed. */
type Tasks<App> = unknown extends App
  ? Record<string, Task<unknown, unknown>>
  : { [Key in keyof App as NameOf<App[Key], Key>]: App[Key] };

/** A definition with explicit type arguments has lost its name, which is then taken to be that of its export. */
type NameOf<Export, Key> = 0 extends 1 & Export
  ? never
  : Export extends Task<never, unknown, infer Name>
    ? string extends Name
      ? Key
      : Name
    : never;

/** With `& string` instead of `Extract`, an error would print this alias and the entire app instead of the names. */
export type TaskName<App> = Extract<keyof Tasks<App>, string>;

export type InputOf<App, Name extends TaskName<App>> =
  Tasks<App>[Name] extends Task<infer Input, unknown> ? Input : never;

type ResultOf<App, Name extends TaskName<App>> =
  Tasks<App>[Name] extends Task<never, infer Output> ? WithoutMethods<Output> : never;

/** A producer cannot read a stored file, so it gets only its fields. */
type WithoutMethods<T> = unknown extends T
  ? T
  : T extends Date | Error | ArrayBuffer | ArrayBufferView
    ? T
    : T extends ReadonlyMap<infer Key, infer Value>
      ? Map<WithoutMethods<Key>, WithoutMethods<Value>>
      : T extends ReadonlySet<infer Item>
        ? Set<WithoutMethods<Item>>
        : T extends readonly (infer Item)[]
          ? "0" extends keyof T
            ? { [Key in keyof T]: WithoutMethods<T[Key]> }
            : WithoutMethods<Item>[]
          : T extends (...values: never) => unknown
            ? undefined
            : T extends object
              ? { [Key in keyof T]: WithoutMethods<T[Key]> }
              : T;

/** A task that takes no input needs none. */
export type InputAnd<Input, Options> = undefined extends Input
  ? [input?: Input, options?: Options]
  : [input: Input, options?: Options];

export type JobOf<App> = {
  [Name in TaskName<App>]: JobToEnqueue<Name, InputOf<App, Name>> &
    (undefined extends InputOf<App, Name> ? unknown : { readonly input: unknown });
}[TaskName<App>];

/** The handle of a task's job. */
export type HandleOf<App, Name extends TaskName<App>> = OrPlain<
  [Declaring<AnyTaskOf<App>>] extends [never] ? unknown : CheckedHandle<App, Name>,
  NamedJob<ResultOf<App, Name>>
>;

/**
 * In code that is generic over the app, the compiler evaluates a distributive type like this one with the
 * constraint of `Checked`, which is `unknown`. Such code thus gets a plain handle, and not a union that it cannot call.
 */
type OrPlain<Checked, Plain> = Checked extends unknown
  ? unknown extends Checked
    ? Plain
    : Checked
  : never;

type CheckedHandle<App, Name extends TaskName<App>, T = Tasks<App>[Name]> = Omit<
  NamedJob<ResultOf<App, Name>, EmittedOf<T>>,
  "send"
> &
  (unknown extends EventsOf<T> ? SendsUndeclared<ReservedNames<App>> : SendsDeclared<EventsOf<T>>);

type AnyTaskOf<App> = Tasks<App>[TaskName<App>];

/** The tasks that have `events` or `emits`. */
type Declaring<T> = T extends unknown
  ? unknown extends EventsOf<T> & EmittedOf<T>
    ? never
    : T
  : never;

type EventsOf<T> = T extends Task<never, unknown, string, infer Events> ? Events : unknown;

type EmittedOf<T> =
  T extends Task<never, unknown, string, unknown, infer Emitted> ? Emitted : unknown;

/**
 * The event names that a task cannot receive unless it declares them, because another task does. All other names
 * remain allowed, so an app can declare its events one task at a time.
 */
type ReservedNames<App> = NamesIn<AnyTaskOf<App>>;

type NamesIn<T> = T extends unknown
  ? string extends keyof EventsOf<T>
    ? never
    : keyof EventsOf<T>
  : never;

interface SendsDeclared<Events> {
  /** Gives the job an event that its task declares. Returns "accepted", "duplicate" or "late". */
  send<Name extends Extract<keyof Events, string>>(
    name: Name,
    ...rest: ValueAnd<Exclude<Events[Name], null>>
  ): ReturnType<NamedJob["send"]>;
}

/** An omitted value arrives as true. */
type ValueAnd<Value> = true extends Value
  ? [value?: Value, options?: NamedSendOptions]
  : InputAnd<Value, NamedSendOptions>;

interface SendsUndeclared<Reserved> {
  /** Gives the job an event that no other task declares. Returns "accepted", "duplicate" or "late". */
  send<Name extends string>(
    name: Name extends Reserved ? `${Name} is declared by another task, but not by this one` : Name,
    value?: unknown,
    options?: NamedSendOptions,
  ): ReturnType<NamedJob["send"]>;
}
