// Finds that the archive's size keeps jobs for less than a day, and for less than their queues ask (A10). The
// callers' ids go with the jobs, so a repeated enqueue then runs a second time.

import type { State } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import { servicesQueue } from "../../../protocol/model.ts";
import { age, listed, sizeText } from "../../../protocol/text.ts";
import type { ArchiveExtent } from "../../storage/archive/archive.ts";
import { asTrouble, warn, type Problem } from "./problem.ts";

const dayMs = 24 * 3_600_000;

export function ofRetention(
  { queues }: State,
  { bytes, prunedUntil }: ArchiveExtent,
  bytesMax: number,
  wall: number,
): Problem[] {
  const reachMs = Math.max(0, wall - prunedUntil);
  // After the size was raised, the archive covers too little for a while, but its size no longer cuts it.
  if (reachMs >= dayMs || bytes <= 0.9 * bytesMax) return [];
  const cut = [...queues.values()]
    .filter(({ name, settings: { keepMs = limits.archiveMs, keepFailedMs = 0 } }) => {
      return name !== servicesQueue && Math.max(keepMs, keepFailedMs) > reachMs;
    })
    .map(({ name }) => name);
  if (cut.length === 0) return [];
  const which = `${cut.length === 1 ? "queue" : "queues"} ${listed(cut)}`;
  const text =
    `The archive is full at ${sizeText(bytesMax)}, so it retains the jobs of ${which} for only ${age(reachMs)}. ` +
    "After that, their ids no longer prevent duplicates.";
  const problem = warn(text, "skein queue set QUEUE --keep 1h", "/queues");
  return [asTrouble(problem, { name: "RetentionCut", about: "" })];
}
