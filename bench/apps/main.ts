/**
 * `npm run bench -- apps [--only reload,steps,tenant,hooks,deploy,flows,varied] [--quick]`
 *
 * Measures apps, steps and hooks against their targets. `--quick` only shows that it all runs. Two measurements
 * take most of the time, and have a size:
 *
 * - `--flows 1000000` is the number of suspended flows in `flows`.
 * - `--archived 10000000` is the number of archived jobs in `varied`. The first run of a size fills that archive.
 */
import { parseArgs } from "node:util";
import { variedArchive } from "../jobs/sizes.ts";
import { runMeasures, suiteOptions } from "../suite.ts";
import { oldCode, savedFile } from "./deploys.ts";
import { manyFailures, secondTenant } from "./floods.ts";
import { manySuspended, stepTimes } from "./steps.ts";

const text = { type: "string" } as const;
const options = { ...suiteOptions, flows: text, archived: text };

const sizes = {
  whole: { rounds: 5, seconds: 20, samples: 1_000, flood: 10_000, flows: 1e6, archived: 1e7 },
  quick: { rounds: 1, seconds: 0.2, samples: 10, flood: 100, flows: 200, archived: 1_000 },
};

/** A worker keeps an idle slot for five minutes. `--quick` does not wait for that, and so counts warm slots. */
const idleMs = 330_000;

export async function runApps(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options });
  const size = sizes[values.quick ? "quick" : "whole"];
  const countOf = (name: "flows" | "archived") => {
    const value = Number(values[name] ?? size[name]);
    if (Number.isInteger(value) && value >= 10) return value;
    throw new Error(`--${name} expects an integer of at least 10, not "${values[name]}".`);
  };
  const [flows, archived] = [countOf("flows"), countOf("archived")];
  const { rounds, seconds, samples, flood } = size;
  const alone = { scale: 1, withPeers: false, withGraphile: false };
  const all = {
    reload: () => savedFile(2 * rounds),
    steps: () => stepTimes(samples),
    tenant: () => secondTenant(rounds, flood),
    hooks: () => manyFailures(flood),
    deploy: () => oldCode(),
    flows: () => manySuspended(Math.min(rounds, 3), flows, values.quick ? 0 : idleMs),
    varied: () => variedArchive({ rounds, seconds, warmSeconds: seconds / 4, ...alone }, archived),
  };
  const wanted = values.only?.split(",") ?? Object.keys(all);
  await runMeasures("apps", all, wanted);
}
