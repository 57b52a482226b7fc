// The proof that the seeds find the faults of earlier releases.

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

test("the seeds find the faults of 0.10.0 where once, retries and recoveries meet", async () => {
  using release = installRelease("0.10.0");
  const options = { build: release.folder, without: ["stopWaiting", "knownLoss"] };
  const faults = [
    [274, /^race delayed: .* the sleep .* the step's backoff/],
    [231, /^race delayed: .* the sleep .* the task's backoff/],
    [281, /^race delayed: .* the event .* the step's backoff/],
    [250, /^race delayed: .* the event .* the task's backoff/],
    [247, /^not recovered: .* no fee can be paid/],
    [272, /^false success: .* no warning preceded/],
    [294, /^false alarm: .* a start that was withdrawn/],
    [202, /^posted twice: .* which added once/],
    [219, /^undo not told: .* before it had once/],
    // The retries of a child and its parent overlap.
    [93, /^posted twice/],
    [230_469_715_080, /^retried with its parent/],
    [230_469_715_080, /^posted twice/],
  ] as const;
  const results = await runSeeds(
    faults.map(([seed]) => seed),
    options,
  );
  for (const [i, [seed, fault]] of faults.entries()) {
    const found = results[i]?.faults.map(({ kind, text }) => `${kind}: ${text}`);
    expect(found, `seed ${seed}`).toContainEqual(expect.stringMatching(fault));
  }
});
