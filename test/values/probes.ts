// Generates the probes of awkward values, says how each must end, and runs them on a cluster.

import * as fc from "fast-check";
import { expect } from "vitest";
import { createProducer } from "../../src/producer/index.ts";
import type { Skein } from "../../src/sdk/index.ts";
import { calls, judge, type Probe } from "./app.ts";
import { awaitedFateOf, fateOf, leaves, secret, wrappers } from "./awkward.ts";
import { patient } from "./hosted.ts";

export const seed = Number(process.env["VALUES_SEED"] ?? 1);

const keysOf = <T extends object>(table: T) => Object.keys(table) as (keyof T)[];

/** Every call gets `count` different values, or all of them. Half of the values are nested in others. */
export async function probes(
  count: number,
  without: readonly Probe["call"][] = [],
): Promise<Probe[]> {
  const names = keysOf(leaves);
  const length = Math.min(count, names.length);
  const size = { minLength: length, maxLength: length };
  const nesting = fc.array(fc.constantFrom(...keysOf(wrappers)), { minLength: 1, maxLength: 3 });
  const draw = fc.tuple(
    fc.shuffledSubarray(names, size),
    fc.array(fc.oneof(fc.constant([]), nesting), size),
  );
  const wanted = keysOf(calls).filter((call) => !without.includes(call));
  const draws = await fc.sample(draw, {
    seed: seed + count,
    numRuns: wanted.length,
    unbiased: true,
  });
  return wanted.flatMap((call, n) => {
    const [chosen, nestings] = draws[n] ?? [[], []];
    return chosen.map((leaf, i) => ({ call, leaf, around: nestings[i] ?? [] }));
  });
}

/** Every value, not nested, for each of these calls. */
export function bareProbes(...wanted: Probe["call"][]): Probe[] {
  return wanted.flatMap((call) => keysOf(leaves).map((leaf) => ({ call, leaf, around: [] })));
}

/** The lossy values that an input or an event cannot have. The others are errors, which arrive as copies. */
const changedLeaves = /^(symbol|function|response|invalidDate|httpErrorWithToJson|\w+Thenable)$/;

/** "failed", or what the probe observes. */
export function expected(probe: Probe): string {
  const awaited = awaitedFateOf(probe);
  const inField = fateOf({ ...probe, around: ["field"] });
  switch (probe.call) {
    case "return":
    case "returnStep":
      return awaited === "rejects" ? "failed" : awaited;
    case "stepValue":
    case "invokeResult":
    case "runResult":
      return awaited;
    case "stepError":
      return "rejects";
    case "log":
    case "progress":
      return "accepted";
    case "invoke":
    case "invokeAll":
    case "run":
    case "submit":
    case "map":
    case "enqueue":
    case "enqueueMany":
    case "send":
      return inField === "unusable" || changedLeaves.test(probe.leaf) ? "refused" : inField;
    case "checkpoint":
      return inField === "unusable" ? "refused" : inField;
    case "emit":
      return inField === "unusable" ? "refused" : "plain";
    case "throw":
    case "throwAfterStep":
    case "uncaughtStepError":
    case "options":
    case "duration":
    case "undoReturn":
    case "undoThrow":
    case "wrapThrow":
      return "failed";
  }
}

export function observed(probe: Probe, result: () => unknown): unknown {
  return probe.call === "return" || probe.call === "returnStep" ? judge(result, probe) : result();
}

/** Returns the ids of the jobs, once they and their undos have ended. */
export async function checkOnCluster(skein: Skein, all: readonly Probe[]): Promise<string[]> {
  const jobs = await createProducer({ skein }).enqueueMany(
    all.map((input) => ({ task: "probe", input })),
    patient,
  );
  const ids = jobs.map(({ jobId }) => jobId);
  const waiting = [...all.entries()];
  const checkRest = async () => {
    for (let next = waiting.shift(); next; next = waiting.shift())
      await checkJob(skein, ids[next[0]] ?? "", next[1]);
  };
  await Promise.all(Array.from({ length: 8 }, checkRest));
  const failures = all.filter((probe) => expected(probe) === "failed");
  const failed = failures.filter(({ call }) => call === "undoThrow").length;
  const undos = async (state: "succeeded" | "failed") =>
    (
      await createProducer({ skein })
        .queue("default")
        .list({ task: "probe/undo", state, limit: 1, ...patient })
    ).total;
  await expect
    .poll(() => Promise.all([undos("succeeded"), undos("failed")]), {
      message: "the undos",
      timeout: 120_000,
    })
    .toEqual([failures.length - failed, failed]);
  return ids;
}

async function checkJob(skein: Skein, id: string, probe: Probe): Promise<void> {
  const name = `seed ${seed}: ${JSON.stringify(probe)}`;
  const seen: unknown[] = [];
  for await (const outcome of skein.job(id).outcomes()) {
    if (outcome.state === "succeeded") seen.push(observed(probe, () => outcome.value));
    else {
      seen.push(outcome.state);
      // A slot that has crashed gives another reason, or says so in the message.
      expect.soft(outcome.reason, name).toMatch(/^(final_)?error$/);
      expect.soft(outcome.error.message, name).not.toMatch(/^an (unhandled|uncaught)/);
      expect.soft(JSON.stringify(outcome.error), name).not.toContain(secret);
    }
  }
  expect.soft(seen, name).toEqual([expected(probe)]);
}
