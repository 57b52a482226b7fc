// The notice that a caller gets when a job is parked and no live version is left to try it (Q34).

import { stuckJobOf } from "../../../core/parking/stuck.ts";
import type { ParkedNotice } from "../../../protocol/wait-records.ts";
import type { Master } from "../../wiring/parts.ts";

/** The state may be one batch ahead of the journal. That is harmless, because the notice promises no outcome. */
export function parkedNotice({ loop }: Master, number: number): ParkedNotice | undefined {
  if (loop.rebuilding) return undefined;
  return loop.peek((state) => {
    const stuck = stuckJobOf(state, number);
    if (!stuck?.parking) return undefined;
    const { message, hint } = stuck.parking.cause;
    const { id } = stuck;
    const who =
      stuck.number === number ? `Job ${id}` : `The job waits for its descendant ${id}, which`;
    const next =
      stuck.spec.code.kind === "app"
        ? `It continues when a fixed version is deployed. See skein why ${id}.`
        : `Its code is stored with it, so cancel it and submit a fixed one. See skein why ${id}.`;
    return { job: id, message: `${who} is parked. ${message}`, hint: `${hint} ${next}`.trim() };
  });
}
