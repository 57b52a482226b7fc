// The seeds that have found a fault. A new feature or operation changes what a seed plays, so each group leaves out
// those that were added after it was recorded.

import { addedAfter090 } from "./pairs.ts";

const groups = [
  {
    without: addedAfter090,
    seeds: [
      // An order was retried from its start while the refund of its child had failed.
      61_786_645_015,
      // A bulk retry met a cancelled order whose worker was lost, and retried the newer orders first.
      79_973_701_349,
    ],
  },
];

export const regressionSeeds: readonly number[] = groups.flatMap(({ seeds }) => seeds);

export function leftOutOf(seed: number): readonly string[] {
  return groups.find(({ seeds }) => seeds.includes(seed))?.without ?? [];
}
