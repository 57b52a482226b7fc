// The inputs and options of `skein.map`.

import type { JobHandle } from "./job-handle.ts";
import type { OutputsRef, WithRefs } from "./refs.ts";
import type { SubmitOptions } from "./spec.ts";

/**
 * The inputs of a map, one per task. They may be promises: the first tasks then run while later inputs are
 * still being produced. With a job's `outputs`, input i is that job's result i.
 */
export type MapInputs<Input> =
  | Iterable<WithRefs<Input> | PromiseLike<WithRefs<Input>>>
  | AsyncIterable<WithRefs<Input>>
  | OutputsRef<Input>;

/** The options of `map`. */
export interface MapOptions<Output> extends SubmitOptions {
  /** Called as soon as the job exists, while inputs are still being sent. Use it to watch a long map. */
  readonly onJob?: ((job: JobHandle<Output>) => void) | undefined;
}
