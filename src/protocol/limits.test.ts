import { describe, expect, it } from "vitest";
import { limits } from "./limits.ts";

describe("limits", () => {
  it("fit into each other", () => {
    const { inlineBytesMax, partBytesMax, batchBytesMax, frameBytesMax } = limits;
    expect(inlineBytesMax).toBeLessThan(partBytesMax);
    expect(partBytesMax).toBeLessThan(batchBytesMax);
    expect(batchBytesMax * 2).toBeLessThan(frameBytesMax);
    expect(limits.suspectAfterMs).toBeLessThan(limits.lostAfterMs);
    expect(limits.renewMs * 2).toBeLessThan(limits.leaseMs);
    expect(limits.slowDispatchAt).toBeLessThan(limits.stopDispatchAt);
    expect(limits.finishedMs).toBeLessThan(limits.archiveMs);
    expect(limits.userKeyMs).toBeLessThanOrEqual(limits.finishedMs);
  });
});
