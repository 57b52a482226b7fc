import { GCProfiler } from "node:v8";
import { expect, test } from "vitest";
import { collectGarbage, noteDroppedBuffer } from "./forced-gc.ts";

test("the buffers of a long transfer are freed without full collections", () => {
  // A full collection that the imports have begun would finish in place of a young one.
  collectGarbage();
  const profiler = new GCProfiler();
  profiler.start();
  for (let n = 0; n < 8_192; n++) noteDroppedBuffer(Buffer.allocUnsafeSlow(65_536));
  const kinds = profiler.stop().statistics.map(({ gcType }) => gcType);
  expect(kinds.filter((kind) => kind === "Scavenge").length).toBeGreaterThanOrEqual(128);
  expect(kinds.filter((kind) => kind === "MarkSweepCompact").length).toBeLessThan(3);
  expect(globalThis.gc).toBeUndefined();
});
