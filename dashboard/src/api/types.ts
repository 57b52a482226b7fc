// Types for the pictures, in addition to the client's views.

import type { GridView } from "../../../src/client/index.ts";

/** A decoded grid, with one state byte per cell. */
export interface TaskGrid extends Omit<GridView, "states"> {
  readonly states: Uint8Array;
}
