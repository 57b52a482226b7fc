// The proof that the seeds find the faults of the last release that recognized children and defaults case by case.

import { expect, test } from "vitest";
import { installRelease } from "../released/releases.ts";
import { addedWithStepOptions } from "./pairs.ts";
import { runSeeds, seedsFrom } from "./run.ts";

test("the seeds find the ways in which 0.9.0 repeats a child or changes an input", async () => {
  using release = installRelease("0.9.0");
  const options = { build: release.folder, without: ["recover", ...addedWithStepOptions] };
  const results = await runSeeds(seedsFrom(1, 150), options);
  const found = results.flatMap(({ faults }) => faults.map(({ kind, text }) => `${kind}: ${text}`));
  for (const fault of [
    /^child repeated: .* after a success, in a retry in bulk/,
    /^child repeated: .* after a tolerated failure, in a replay/,
    /^child repeated: .* after a success, with changed options/,
    /^child lost: .* two submits share/,
    /^outcome changed/,
    /^input changed: .* empty drew/,
    /^input changed: .* relative drew/,
  ])
    expect(found).toContainEqual(expect.stringMatching(fault));
  expect(found).not.toContainEqual(expect.stringMatching(/^internal error/));
});
