// Finds the masters whose archives have gaps (A11). A leader with a gap has lost some of the ids that callers gave their
// jobs (I2). Its gap may never close, so that alert lasts only for the leader's first hour. `skein status` keeps
// reporting the gap.

import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import type { ArchiveGaps } from "../../../protocol/masters/archive-gaps.ts";
import type { IndexRange } from "../../storage/archive/archive.ts";
import { rangesText } from "../../storage/store-error.ts";
import { bad, raise, warn } from "./raise.ts";

const reportedMs = 3_600_000;

export function checkGaps(
  masters: readonly { readonly id: string; readonly gaps?: ArchiveGaps | undefined }[],
  leader: string | undefined,
): Alert[] {
  return masters.flatMap(({ id, gaps }) => {
    if (!gaps) return [];
    const what = `Master ${id}'s archive is missing batches ${rangesText(gaps.missing)}`;
    const lost = "Ids, steps and results from that period are unavailable.";
    if (gaps.repair === "impossible") {
      const text = `${what}, and no master can supply them. ${lost} Only a backup can restore them.`;
      return bad(text, null, "/masters");
    }
    const effect = id === leader ? lost : "It is not a spare until it is repaired.";
    const alert = id === leader || gaps.error !== undefined ? bad : warn;
    const isStuck = id === leader && gaps.error !== undefined;
    const retry = isStuck ? " A leader cannot retry it, so fix the cause and restart it." : "";
    const text = `${what}. ${effect} ${repairText(gaps)}${retry}`;
    return alert(text, "skein status --wait", "/masters");
  });
}

function repairText({ repair, error }: ArchiveGaps): string {
  if (repair === "running") return "The repair is in progress.";
  if (error !== undefined) return `The last repair failed: ${error.replace(/\.$/, "")}.`;
  return "It is waiting for a master that has these batches.";
}

export function checkIds(
  { leader, definitions }: Pick<State, "leader" | "definitions">,
  lacks: readonly IndexRange[],
  time: number,
): Alert[] {
  if (lacks.length === 0 || definitions.size === 0) return [];
  if (!leader || time - leader.electedAt > reportedMs) return [];
  const text =
    `The archive on leader ${leader.id} is missing batches ${rangesText(lacks)}. ` +
    "Enqueues that pass an id, or come from a task, wait for the repair. If that is impossible, a job from that period runs again when its id is re-enqueued.";
  const hint = "skein master list";
  return [raise("IdsForgotten", text, { about: leader.id, hint, link: "/masters" })];
}
