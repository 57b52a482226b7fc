/** The one standing target: each version keeps 0.95 of the last release's speed. */
import { previousRelease } from "../test/released/releases.ts";
import type { Row } from "./lib/rows.ts";
import { median, percentile } from "./lib/statistics.ts";

const speedMin = 0.95;

/** Judges the median of the pairs' ratios. Returns nothing for a row without the last release. */
export function verdictOf({ unit, samples }: Row): { isMet: boolean; text: string } | undefined {
  const { Skein: own, [previousRelease]: last } = samples;
  if (!own || !last) return undefined;
  const ratios = own.map((value, round) => value / (last[round] ?? Number.NaN));
  const speeds = unit === "/s" ? ratios : ratios.map((ratio) => 1 / ratio);
  const isMet = median(speeds) >= speedMin;
  const quartiles = [0.25, 0.75].map((share) => percentile(speeds, share).toFixed(2)).join(" and ");
  const speed = `${median(speeds).toFixed(3)} of the speed of ${previousRelease}`;
  const target = `the target of ${speedMin} is ${isMet ? "met" : "missed"}`;
  return { isMet, text: `${speed}, with quartiles of ${quartiles}: ${target}` };
}
