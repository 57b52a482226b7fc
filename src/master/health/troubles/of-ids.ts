// Finds that the leader's archive has a gap, in which it has lost the ids that callers gave (I2). The gap never
// closes, so the trouble lasts for the first hour of such a leader. `skein status` keeps reporting the gap.

import type { State } from "../../../core/state.ts";
import type { IndexRange } from "../../storage/archive/archive.ts";
import { rangesText } from "../../storage/store-error.ts";
import { asTrouble, warn, type Problem } from "./problem.ts";

const toldMs = 3_600_000;

export function ofIds(
  { leader, definitions }: Pick<State, "leader" | "definitions">,
  lacks: readonly IndexRange[],
  time: number,
): Problem[] {
  if (lacks.length === 0 || definitions.size === 0) return [];
  if (!leader || time - leader.electedAt > toldMs) return [];
  const text =
    `The archive on leader ${leader.id} is missing batches ${rangesText(lacks)}. ` +
    "A job from that period will run again if its id is re-enqueued.";
  const problem = warn(text, "skein master step-down", "/masters");
  return [asTrouble(problem, { name: "IdsForgotten", about: leader.id })];
}
