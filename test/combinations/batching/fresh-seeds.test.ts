// Batches, limits and subscribers beside retries, cancels, undos, ordered keys, deletions and deploys. `.ci/run search` draws fresh seeds.

import { expect, test } from "vitest";
import { testSeed } from "../../tools/seed.ts";
import { failuresIn, runSeeds, seedsFrom } from "../run.ts";

const count = 60;

test("each input of a batch gets its own result, and is paid for once", async () => {
  const results = await runSeeds(seedsFrom((testSeed - 1) * count + 1, count), { batching: true });
  expect(failuresIn(results)).toEqual([]);
  expect(results.flatMap(({ situations }) => situations)).toEqual(
    expect.arrayContaining([
      "repeated request",
      "discarded member",
      "mixed tenants",
      "undo",
      "ordered key",
      "drain in a batch",
      "message from a task",
      "repeated message",
      "full limit",
      "limited undo",
    ]),
  );
});
