// The proof that the seeds find the faults of the last release without a rule of progress.

import { expect, test } from "vitest";
import { installRelease } from "../../released/releases.ts";
import { runSeeds, seedsFrom } from "../run.ts";

test("the seeds find the ways in which 0.9.0 stops in silence", async () => {
  using release = installRelease("0.9.0");
  const results = await runSeeds(seedsFrom(1, 130), { liveness: true, build: release.folder });
  const found = results.flatMap(({ faults }) => faults.map(({ kind, text }) => `${kind}: ${text}`));
  for (const fault of [
    /^silent stall: hung handler\..* Healthy/,
    /^silent stall: cycle of waits\..* Healthy/,
    /^silent stall: idle worker\..* Healthy/,
    /^avoidable stall: awaits a free job\..* Healthy/,
    /^avoidable stall: The leader is unreachable/,
    /^ready without a journal: down/,
  ])
    expect(found).toContainEqual(expect.stringMatching(fault));
  expect(found).not.toContainEqual(expect.stringMatching(/^(internal error|false alarm)/));
});
