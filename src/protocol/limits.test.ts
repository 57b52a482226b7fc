import { readdirSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { limits } from "./limits.ts";

describe("limits", () => {
  it("have distinct names, so that none overrides that of another subject", async () => {
    const files = readdirSync(new URL("limits", import.meta.url));
    const modules = await Promise.all(
      files.map((file) => import(`./limits/${file.replace(".ts", "")}.ts`)),
    );
    const tables = modules.flatMap((exported) =>
      Object.entries(exported).filter(([name]) => name.endsWith("Limits")),
    );
    const names = tables
      .flatMap(([, table]) => Object.keys(Object(table)))
      .filter((name) => name in limits);
    expect(names.toSorted()).toEqual(Object.keys(limits).toSorted());
  });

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
