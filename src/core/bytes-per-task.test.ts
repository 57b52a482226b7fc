// Checks that the state counts the memory that its tasks really take (P7).

import { describe, expect, it } from "vitest";
import {
  bytesPerJob,
  createColumns,
  growColumns,
  offsetBytesPerTask,
  runBytesPerTask,
  runColumns,
  stateBytesPerTask,
} from "./columns.ts";

describe("bytes per task (P7)", () => {
  const queued = stateBytesPerTask + offsetBytesPerTask;

  it("the columns are as wide as they are counted", () => {
    const columns = createColumns();
    growColumns(columns, 1_000);
    const run = Object.values(runColumns(columns)) as ArrayBufferView[]; // all of its fields are columns
    expect(columns.state.byteLength).toBe(1_000 * stateBytesPerTask);
    const bytes = run.reduce((sum, column) => sum + column.byteLength, 0);
    expect(bytes).toBe(1_000 * runBytesPerTask);
  });

  it("a million queued tasks are well within what is promised: 32 MB beyond their payload", () => {
    expect(1_000_000 * queued + bytesPerJob).toBeLessThan(32_000_000);
  });
});
