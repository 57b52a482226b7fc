// What a slot or a replica gets from its job's environment. ../../environments prepares it.

import type { Labels } from "../../../protocol/model.ts";

export interface PreparedEnvironment {
  /** The real paths of the layers, in the job's order. */
  readonly folders: readonly string[];
  /** `PATH`, `SKEIN_LAYERS` and the layers' own variables. The job's `env` overrides them. */
  readonly variables: Labels;
}
