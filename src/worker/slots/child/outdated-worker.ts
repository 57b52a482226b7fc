// A running worker starts its slots from the installed package. So after an upgrade in place, a slot may be newer than its
// worker and its cluster, which is safe only from the previous release.

import { orderLevelMin, releaseMin } from "../../../protocol/messages.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { SlotJob } from "../common/wire.ts";
import type { Failure } from "./slot-result.ts";
import { parkingLevel } from "../common/deferred-refusal.ts";

/** The job is not at fault, so it uses no attempt, and is tried again until a worker can run it. */
export function refusalIfOutdated({
  code,
  answers,
  featureLevel = 0,
}: SlotJob): Failure | undefined {
  if (code.kind === "command" ? answers : featureLevel >= orderLevelMin) return undefined;
  const message = `Skein was upgraded under this worker, but the worker's process is older than ${releaseMin}, or its cluster is below feature level ${orderLevelMin}. Upgrade the masters, and restart the worker.`;
  return { code: endReasons.noInput.code, error: { name: "SkeinError", message } };
}

/** Whether a refused attempt's end must be replaced by `deferredRefusal`, which a worker of 0.11.0 does not do. */
export function mustDeferHere({ predatesParking, featureLevel = 0 }: SlotJob): boolean {
  return predatesParking === true && featureLevel < parkingLevel;
}
