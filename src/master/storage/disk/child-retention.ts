// Keeps the stored inputs and results of the children that a retry may need (Q14). The core would free them after
// the archive's usual time, and only the archive knows which children it keeps longer.

import { limits } from "../../../protocol/limits.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { Archive } from "../archive/archive.ts";
import { keptUntil } from "./value-retention.ts";

/** A cluster may be down for this long without losing them. */
const marginMs = 2 * 86_400_000;
const jobsAtOnce = 1_000;

export async function keepNeededChildren(
  parts: { readonly loop: Loop; readonly archive: Archive },
  wall: number,
): Promise<void> {
  const due = await readState(parts, (state) =>
    keptUntil(state, wall - limits.archiveMs + marginMs),
  );
  for (let from = 0; from < due.length; from += jobsAtOnce) {
    const jobs = await parts.archive.neededChildren(due.slice(from, from + jobsAtOnce));
    if (jobs.length > 0) await propose(parts, { kind: "keepLonger", jobs }, 8 * jobs.length);
  }
}
