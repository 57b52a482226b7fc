// The sentence about the cluster's health, for the top of all screens but the Overview.

import type { OverviewView } from "../../../src/client/index.ts";
import { plural } from "../../../src/text/format.ts";

/** Shows only the worst alert. */
export function headlineOf({ attention, verdict }: OverviewView): string {
  const [worst, ...others] = attention;
  if (!worst) return verdict;
  if (others.length === 0) return worst.text;
  return `${worst.text} ${plural(others.length, "more alert is", "more alerts are")} on the Overview.`;
}
