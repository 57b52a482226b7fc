/** The one standing target: in each row, every version keeps 0.95 of the speed of the previous release. */
import { previousRelease } from "../test/released/releases.ts";
import { speedsOf, spreadOf, type Row } from "./lib/rows.ts";
import { median } from "./lib/statistics.ts";

const speedMin = 0.95;

/** Judges the median of the pairs' ratios. Returns nothing for a row without the release. */
export function verdictOf(row: Row): { isMet: boolean; text: string } | undefined {
  const speeds = speedsOf(row, previousRelease);
  if (!speeds) return undefined;
  const isMet = median(speeds) >= speedMin;
  const speed = `${spreadOf(speeds, 3)} of the speed of ${previousRelease}`;
  return { isMet, text: `${speed}: the target of ${speedMin} is ${isMet ? "met" : "missed"}` };
}
