// Reads what the timeline does not keep of an election: the incarnation, and the silence before it. This runs
// in the process of the past, and rebuilds no state.

import { pastLevel } from "../../core/commands/feature-level.ts";
import type { Arrival } from "../past/incident-facts.ts";
import type { Moments } from "../past/moments.ts";
import { decodeEntries } from "../replica/codec.ts";

/** Batches that the history lacks are left out. */
export async function readArrivals(
  moments: Moments,
  indexes: readonly number[],
): Promise<Arrival[]> {
  const arrivals: Arrival[] = [];
  for (const index of indexes.toSorted((a, b) => a - b)) {
    const before = await moments.batch(index - 1);
    const batch = await moments.batch(index);
    if (!batch) continue;
    const entries = decodeEntries(batch.bytes, batch.format);
    const masters = entries.filter((one) => one.kind === "elected" || one.kind === "masterJoined");
    // The first election after an upgrade raises the feature level.
    const isUpgrade = entries.some((one) => one.kind === "featureLevel" && one.level === pastLevel);
    arrivals.push({
      index,
      incarnations: Object.fromEntries(masters.map(({ id, incarnation }) => [id, incarnation])),
      wallBefore: before?.wall ?? null,
      followsOld: isUpgrade || masters.some(({ levels }) => (levels?.[1] ?? 1) < pastLevel),
    });
  }
  return arrivals;
}
