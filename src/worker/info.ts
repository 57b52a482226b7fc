// What a worker tells the masters about itself and its machine.

import { availableParallelism } from "node:os";
import { openFilesLimit } from "../lib/proc.ts";
import { deviceAmounts } from "../protocol/compute/devices.ts";
import { limits } from "../protocol/limits.ts";
import type { Amounts } from "../protocol/model.ts";
import type { WorkerInfo } from "../protocol/model/workers.ts";
import { detectAmounts } from "./machine.ts";
import { limitSlots, type SlotLimits } from "./open-files.ts";
import { labelsOf, type WorkerOptions } from "./options.ts";
import { processInfo } from "./process-info.ts";

/**
 * The default is enough for tasks that need a fraction of a processor, and never limits the capacity set by `--cpus`.
 */
function slotsWantedBy(options: WorkerOptions, amounts: Amounts): number {
  const byCores = availableParallelism() * limits.slotsPerCore;
  return options.slotsMax ?? Math.max(limits.slotsLeast, byCores, slotsOfferedBy(options, amounts));
}

/** The slots that the worker's options promise. A cap that only lowers the default is not worth a warning. */
export function slotsOfferedBy(
  { slotsMax }: Pick<WorkerOptions, "slotsMax">,
  amounts: Amounts,
): number {
  return slotsMax ?? Math.ceil((amounts["cpu"] ?? 0) / 1_000);
}

export function slotLimitsOf(options: WorkerOptions, amounts: Amounts): SlotLimits {
  return limitSlots(slotsWantedBy(options, amounts), openFilesLimit());
}

export function infoOf(options: WorkerOptions, incarnation: string, address: string): WorkerInfo {
  const amounts = detectAmounts({ ...options.amounts, ...deviceAmounts(options.devices) });
  return {
    ...processInfo(options, incarnation, address),
    amounts,
    ...(options.devices && { devices: options.devices }),
    slotsMax: slotLimitsOf(options, amounts).slotsMax,
    ...(options.takes && { takes: options.takes }),
    labels: labelsOf(options),
  };
}
