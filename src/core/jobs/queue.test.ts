import { expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { eleventhLevel, tenthLevel } from "../masters/feature-level.ts";
import { encodeState } from "../snapshot.ts";
import { stallAfterMs } from "./queue.ts";

test("stallAfter needs level 11, and outlasts changes of other settings", () => {
  const cluster = new Cluster();
  cluster.state.featureLevel = tenthLevel;
  cluster.setQueue({ stallAfterMs: 120_000 });
  expect(stallAfterMs(cluster.state, "q")).toBe(600_000);
  cluster.state.featureLevel = eleventhLevel;
  cluster.setQueue({ stallAfterMs: 120_000 });
  cluster.setQueue({ weight: 2_000 }, true);
  expect(stallAfterMs(cluster.state, "q")).toBe(120_000);
  expect(encodeState(cluster.state)).toMatchObject({ version: eleventhLevel });
  cluster.setQueue({ stallAfterMs: null });
  expect(stallAfterMs(cluster.state, "q")).toBe(600_000);
});
