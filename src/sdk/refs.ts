// References to other jobs' results inside inputs. The encoder writes a placeholder for each, and the worker
// replaces it.

import { referenceMark } from "../values/inspect.ts";
import type { OutputRef } from "../protocol/lines.ts";
import type { Opaque } from "./values/types.ts";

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
export type WithRefs<T> = T | RefTo<T> | RefsInside<T>;

/** In generic code this stays deferred. The compiler would otherwise accept only the fields of a `Ref` in an object literal. */
type RefTo<T> = [T] extends [unknown] ? Ref<T> : never;

/** `Depth` counts arrays within arrays, which the compiler would expand forever in a recursive type. */
type RefsInside<T, Depth extends 0[] = []> = T extends Opaque
  ? never
  : T extends ReadonlyMap<infer Key, infer Value>
    ? ReadonlyMap<Key, WithRefs<Value>>
    : T extends ReadonlySet<infer Item>
      ? ReadonlySet<WithRefs<Item>>
      : T extends readonly unknown[]
        ? Depth["length"] extends 8
          ? never
          : { readonly [Key in keyof T]: T[Key] | Ref<T[Key]> | RefsInside<T[Key], [...Depth, 0]> }
        : T extends object
          ? { readonly [Key in keyof T]: WithRefs<T[Key]> }
          : never;

class Reference<Value> implements Ref<Value> {
  declare readonly [refersTo]: Value;
  readonly job: string;
  readonly task: number | undefined;
  readonly #mayBePartial: boolean;

  constructor(job: string, task: number | undefined, isUnchecked = false) {
    this.#mayBePartial = isUnchecked;
    this.job = job;
    this.task = task;
  }

  get mayBePartial(): boolean {
    return this.#mayBePartial;
  }

  get [referenceMark](): true {
    return true;
  }

  /** For logs. The encoder recognizes the mark and does not call this. */
  toJSON(): OutputRef {
    return this.task === undefined ? { job: this.job } : { job: this.job, task: this.task };
  }
}

/**
 * A job that a submit has returned is never a retry, so the usual reference needs no lookup to check for partial outputs.
 */
export function allOutputs<Output>(job: string, { isSubmitted = false } = {}): OutputsRef<Output> {
  return new Reference<Output[]>(job, undefined, !isSubmitted) as Ref<
    Output[]
  > as OutputsRef<Output>;
}

export function oneOutput<Output>(job: string, task: number): Ref<Output> {
  return new Reference<Output>(job, task);
}

export function isOutputs(value: unknown): value is OutputsRef<unknown> {
  return value instanceof Reference && value.task === undefined;
}

/** Whether a reference may be to the outputs of a retry. */
export function mayBePartial(reference: object): boolean {
  return "mayBePartial" in reference && reference.mayBePartial === true;
}
