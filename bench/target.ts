/** The one standing target: in each row, every version keeps 0.95 of the speed of the best release. */
import { releases } from "../test/released/releases.ts";
import { ratiosOf, spreadOf, type Row } from "./lib/rows.ts";
import { median } from "./lib/statistics.ts";

const speedMin = 0.95;

/** Judges the median of the pairs' ratios. Returns nothing for a row without a release. */
export function verdictOf(row: Row): { isMet: boolean; text: string } | undefined {
  const compared = releases.flatMap((release) => {
    const ratios = ratiosOf(row, "Skein", release);
    if (!ratios) return [];
    return { release, speeds: row.unit === "/s" ? ratios : ratios.map((ratio) => 1 / ratio) };
  });
  const [best] = compared.toSorted((a, b) => median(a.speeds) - median(b.speeds));
  if (!best) return undefined;
  const isMet = median(best.speeds) >= speedMin;
  const speed = `${spreadOf(best.speeds, 3)} of the speed of ${best.release}, the best release`;
  return { isMet, text: `${speed}: the target of ${speedMin} is ${isMet ? "met" : "missed"}` };
}
