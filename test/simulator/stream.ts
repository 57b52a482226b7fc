// Seeds whose clients send bursts of small jobs. These are sent ahead by their kind, share lanes with other jobs,
// get stuck behind a long one, and are recalled or cancelled there.

import { firstDataSeed } from "./data/knobs.ts";
import type { Knobs } from "./knobs.ts";
import { type JobPlan, plainSpec } from "./plans.ts";
import type { Random } from "./random.ts";

export const firstStreamSeed = 500_001;

/** Leaves the knobs of all other seeds as they are. */
export function withStream(knobs: Knobs, seed: number, random: Random): Knobs {
  if (seed < firstStreamSeed || seed >= firstDataSeed) return knobs;
  const burst = random.pick([10, 30]);
  const size = { workers: random.between(1, 3), clients: 2, jobsPerClient: 60 };
  return { ...knobs, ...size, burst, faultsMs: 10_000 };
}

/** The time until a client's next submit, when it has `left` jobs to go. */
export function gapMs({ faultsMs, jobsPerClient, burst = 1 }: Knobs, left: number, random: Random) {
  const mean = left % burst === 0 ? (faultsMs / jobsPerClient) * burst : 0.2;
  return mean * random.float() * 1.5;
}

export function drawSmallPlan(random: Random): JobPlan {
  const task = random.pick(["mail", "mail", "bill", "bill", "ship"]);
  const needs = { ...plainSpec.needs, amounts: { cpu: task === "ship" ? 500 : 1_000 } };
  const retry = { ...plainSpec.retry, attempts: 2 };
  const inputs = Array.from({ length: random.chance(0.8) ? 1 : 3 }, (_, n) => ({
    n,
    run: random.chance(0.02) ? random.between(60, 600) : random.float() * 0.5,
    ...(random.chance(0.05) && { fail: 1 }),
  }));
  return {
    spec: { ...plainSpec, task, needs, retry },
    parts: [inputs],
    open: false,
    diesAfter: -1,
  };
}
