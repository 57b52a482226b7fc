import { expect, test, vi } from "vitest";
import { watchTransfers } from "./transfer-watch.ts";

test("transfers advance with requests, blobs, and work on the worker's own disk", () => {
  const usage = { ...process.resourceUsage() };
  using _usage = vi.spyOn(process, "resourceUsage").mockImplementation(() => usage);
  let [requests, blobBytes] = [0, 0];
  const own = watchTransfers({ requests: () => requests, blobBytes: () => blobBytes });
  const hosted = watchTransfers({ requests: () => requests });
  const after = (change: () => unknown) => {
    change();
    return [own(), hosted()];
  };
  expect(after(() => requests++)).toEqual([true, true]);
  expect(after(() => (usage.userCPUTime += 20_000))).toEqual([false, false]);
  expect(after(() => blobBytes++)).toEqual([true, false]);
  expect(after(() => (usage.userCPUTime += 2_000_000))).toEqual([true, false]);
  expect(after(() => (usage.fsWrite += 100_000))).toEqual([true, false]);
});
