// What a map submits, with or without --resume.

import type { JobHandle } from "../../sdk/job-handle.ts";
import type { MapOptions } from "../../sdk/map-options.ts";
import type { Skein } from "../../sdk/skein.ts";
import type { Task } from "../../sdk/task.ts";
import type { MapInputs } from "../inputs/inputs.ts";

export interface MapWork {
  readonly skein: Skein;
  readonly task: Task<unknown, unknown>;
  readonly inputs: MapInputs;
  /** Returns the inputs in the form in which they are submitted. Reading them uploads their files. */
  readonly send: (inputs: MapInputs) => Promise<MapInputs>;
  /** What `send` has returned for `inputs`. It can be read only once. */
  readonly sending: MapInputs;
}

export type SubmitSettings = MapOptions<unknown> & { readonly signal: AbortSignal };
export type MapSubmit = (settings: SubmitSettings) => Promise<JobHandle<unknown>>;
