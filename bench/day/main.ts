/**
 * `npm run bench -- day [--only sqlite-100,…] [--rounds 5] [--batches 2000] [--quick] [--no-peers]`
 *
 * An ordinary day: named jobs arrive one by one, so batching hides no fixed cost. Measures both kinds of worker,
 * beside the peers and, on SQLite, the last release. Each engine, `sqlite` and `postgres`, has these parts:
 *
 * - `ENGINE-10`, `ENGINE-100` and `ENGINE-300` measure CPU, latency and writes. The first two also measure memory.
 * - `ENGINE-10-slow` and so on measure the time until a job starts, with 1 ms added to each fsync.
 * - `ENGINE-rest` measures the CPU time without any jobs.
 *
 * A round of Skein lasts from one snapshot to the next, so that a median cannot drop their cost. With the default
 * period, one round would take three minutes at 100 jobs per second. So the masters take snapshots ten times as
 * often, which counts against Skein: a snapshot also has a fixed cost. At 10 jobs per second, even that round
 * would take three minutes, so it has a fixed length instead.
 *
 * `--batches` sets the period for all rates, and `--batches 20000` is the masters' default. `--quick` only shows
 * that it all runs.
 */
import { parseArgs } from "node:util";
import { limits } from "../../src/protocol/limits.ts";
import { describeStorage } from "../peers/servers.ts";
import { positive, runMeasures, suiteOptions } from "../suite.ts";
import { engines } from "./entries.ts";
import { atRate, atRest, onSlowDisk, type Plan } from "./parts.ts";

const text = { type: "string" } as const;
const options = { ...suiteOptions, rounds: text, batches: text };

const sizes = {
  whole: { rounds: 5, scale: 1, batches: limits.snapshotBatches / 10 },
  quick: { rounds: 1, scale: 0.1, batches: 200 },
};

export async function runDay(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options });
  const size = sizes[values.quick ? "quick" : "whole"];
  const plan: Plan = {
    rounds: positive("rounds", values.rounds ?? size.rounds),
    scale: size.scale,
    withPeers: !values["no-peers"],
  };
  const batches = positive("batches", values.batches ?? size.batches);
  const periodAt = (rate: number) => (rate > 10 || values.batches ? batches : undefined);
  if (describeStorage() !== "") console.error(`All sides sync every commit${describeStorage()}.`);
  const parts = engines.flatMap((engine) => [
    ...[100, 10, 300].flatMap((rate) => [
      [`${engine}-${rate}`, () => atRate({ engine, rate, batches: periodAt(rate) }, plan)] as const,
      [`${engine}-${rate}-slow`, () => onSlowDisk({ engine, rate }, plan)] as const,
    ]),
    [`${engine}-rest`, () => atRest({ engine }, plan)] as const,
  ]);
  const all = Object.fromEntries(parts);
  const wanted = values.only?.split(",") ?? Object.keys(all);
  await runMeasures("day", all, wanted);
}
