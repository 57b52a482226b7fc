// Forces garbage collections that block the thread until they finish. Those of garbage.ts are incremental.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

let gc: NodeJS.GCFunction | undefined;

export function collectGarbage(): void {
  exposedGc()();
}

/** V8 begins a full collection after about three times as much. */
const droppedBytesMax = 4 * 2 ** 20;
let droppedBytes = 0;

/**
 * Call this for each buffer of a long transfer. Such a transfer allocates too few objects to fill the young generation,
 * so V8 would free its buffers with a full collection for every 15 MB, whose cost grows with all the jobs in the heap.
 * Without this, an upload of 400 MiB costs a master 2.0 s of CPU instead of 0.9, and 55 MiB more.
 */
export function noteDroppedBuffer({ length }: Uint8Array): void {
  droppedBytes += length;
  if (droppedBytes < droppedBytesMax) return;
  droppedBytes = 0;
  // Bun ignores the type, and would stop for a full collection: 125 ms with a million objects.
  if (process.versions["bun"] === undefined) exposedGc()({ type: "minor" });
}

function exposedGc(): NodeJS.GCFunction {
  if (gc) return gc;
  // Expose `gc` only briefly, so that tasks do not see a global that they lack elsewhere.
  setFlagsFromString("--expose-gc");
  gc = runInNewContext("gc") as NodeJS.GCFunction; // The flag has put it there.
  setFlagsFromString("--no-expose-gc");
  return gc;
}
