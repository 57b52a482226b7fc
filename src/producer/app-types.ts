// Reads the names, inputs and results of tasks from the type of the module that exports them.

import type { JobToEnqueue, PlainResult } from "../client/named/types.ts";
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

export type TaskName<App> = keyof Tasks<App> & string;

export type InputOf<App, Name extends TaskName<App>> =
  Tasks<App>[Name] extends Task<infer Input, unknown> ? Input : never;

export type ResultOf<App, Name extends TaskName<App>> =
  Tasks<App>[Name] extends Task<never, infer Output> ? PlainResult<Output> : never;

/** A task that takes no input needs none. */
export type InputAnd<Input, Options> = undefined extends Input
  ? [input?: Input, options?: Options]
  : [input: Input, options?: Options];

export type JobOf<App> = {
  [Name in TaskName<App>]: JobToEnqueue<Name, InputOf<App, Name>> &
    (undefined extends InputOf<App, Name> ? unknown : { readonly input: unknown });
}[TaskName<App>];
