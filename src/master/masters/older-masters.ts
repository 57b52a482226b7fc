// Keeps a master from starting beside one that is older than the previous release (L11).
//
// Only a master that responds counts. One that is stopped, frozen or out of reach must not delay an upgrade, and it
// halts when it reads the raised level. If it leads meanwhile, this master halts instead (leading/leadership.ts).

import { checkOlderMaster, lowestLevelCap, releaseOf } from "../../core/masters/feature-level.ts";
import type { Refusal } from "../../core/refusal.ts";
import type { State } from "../../core/state.ts";
import { isOlder } from "../../lib/version.ts";
import type { Answering } from "./peers/who-answers.ts";

export function checkNoneIsOlder(state: State, running: readonly Answering[]): Refusal | undefined {
  // An older master cannot lead such a journal, so it does no harm.
  if (state.featureLevel >= lowestLevelCap) return undefined;
  for (const { master } of running) {
    const { id, incarnation, version } = master;
    const record = state.masters.get(id);
    // A master that has just started is not on record yet, and its status has only its version.
    const assumed = isOlder(version, releaseOf(lowestLevelCap)) ? 1 : lowestLevelCap;
    const levels = record?.incarnation === incarnation ? record.levels : ([1, assumed] as const);
    const refusal = checkOlderMaster({ id, levels }, version);
    if (refusal) return refusal;
  }
  return undefined;
}
