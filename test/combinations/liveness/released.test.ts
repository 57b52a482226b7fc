// The proof that the seeds find the faults of past releases.

import { expect, test } from "vitest";
import { installRelease, type Release } from "../../released/releases.ts";
import { runSeeds, seedsFrom } from "../run.ts";
import { signsOfLife } from "./plan.ts";

async function faultsOf(version: Release): Promise<string[]> {
  using release = installRelease(version);
  const options = { liveness: true, build: release.folder, without: ["stallAfter"] };
  const results = await runSeeds(seedsFrom(1, 130), options);
  return results.flatMap(({ faults }) => faults.map(({ kind, text }) => `${kind}: ${text}`));
}

test("the seeds find the stalls that 0.10.0 excuses, and its pages for slow work", async () => {
  const found = await faultsOf("0.10.0");
  for (const fault of [
    ...signsOfLife.map((sign) => `silent stall: hung handler with ${sign}.`),
    "silent stall: hung handler. The warning is missing.",
    "silent stall: overtaken. The warning is missing.",
    "false alarm: progress. No page is due.",
    "false alarm: step timeout. No page is due.",
  ])
    expect(found).toContainEqual(expect.stringContaining(fault));
  expect(found).not.toContainEqual(expect.stringMatching(/^internal error/));
});

test("the seeds find the ways in which 0.9.0 stops in silence", async () => {
  const found = await faultsOf("0.9.0");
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
