// The sentence about the cluster's health, for the Overview and for the top of all other screens.

import type { OverviewView } from "../../../src/client/index.ts";
import { plural } from "../../../src/protocol/text.ts";

/** Shows only the worst problem. `where` says where the others are listed. */
export function headlineOf({ attention, verdict }: OverviewView, where: string): string {
  const [worst, ...others] = attention;
  if (!worst) return verdict;
  if (others.length === 0) return worst.text;
  return `${worst.text} ${plural(others.length, "more problem is", "more problems are")} ${where}.`;
}
