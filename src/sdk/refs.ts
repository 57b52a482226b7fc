// References to other jobs' results inside inputs. During serialization, a reference's `toJSON` records it
// and returns a placeholder, so inputs without references cost nothing extra.

import type { OutputRef } from "../protocol/lines.ts";

declare const refersTo: unique symbol;

/** A reference that the worker replaces with its value before the task runs. */
export interface Ref<out Value> {
  /** Types only. Without it, any object with `job` and `task` would pass as a reference. */
  readonly [refersTo]: Value;
  readonly job: string;
  readonly task: number | undefined;
}

/** The results of all tasks of a job, in order. Mapping over it creates one task per result. */
export interface OutputsRef<out Output> extends Ref<Output[]> {
  readonly task: undefined;
}

/** `T` with references allowed at any depth. */
export type WithRefs<T> =
  | T
  | Ref<T>
  | (T extends object ? { readonly [Key in keyof T]: WithRefs<T[Key]> } : never);

class Reference<Value> implements Ref<Value> {
  declare readonly [refersTo]: Value;
  readonly job: string;
  readonly task: number | undefined;

  constructor(job: string, task: number | undefined) {
    this.job = job;
    this.task = task;
  }

  toJSON(): unknown {
    const ref = this.task === undefined ? { job: this.job } : { job: this.job, task: this.task };
    // Outside an input, for example in a log, serialize the reference itself.
    if (!collecting) return ref;
    return { $skein: collected.push(ref) - 1 };
  }
}

export function allOutputs<Output>(job: string): OutputsRef<Output> {
  return new Reference<Output[]>(job, undefined) as OutputsRef<Output>;
}

export function oneOutput<Output>(job: string, task: number): Ref<Output> {
  return new Reference<Output>(job, task);
}

export function isOutputs(value: unknown): value is OutputsRef<unknown> {
  return value instanceof Reference && value.task === undefined;
}

let collecting = false;
let collected: OutputRef[] = [];
const none: readonly OutputRef[] = [];

/** Like JSON.stringify, but also returns the references in the value. */
export function stringifyWithRefs(value: unknown): {
  readonly json: string | undefined;
  readonly refs: readonly OutputRef[];
} {
  // For ids and indexes, setting up JSON.stringify takes longer than the conversion.
  if (Number.isFinite(value)) return { json: String(value), refs: none };
  collecting = true;
  try {
    // TypeScript's declaration omits that undefined and functions yield undefined.
    const json = JSON.stringify(value) as string | undefined;
    return { json, refs: collected.length === 0 ? none : collected };
  } finally {
    collecting = false;
    if (collected.length > 0) collected = [];
  }
}
