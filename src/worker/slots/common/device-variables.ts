// The variables that tell a slot's programs which devices they have.

import { devicesPrefix, deviceVariable } from "../../../protocol/compute/devices.ts";
import type { Labels } from "../../../protocol/model.ts";
import type { Devices } from "../../../protocol/model/workers.ts";
import type { DeviceLease } from "../executor.ts";

const cudaName = "CUDA_VISIBLE_DEVICES";

/** Without a lease the variables are empty, because CUDA takes a missing one for all GPUs. */
export function deviceVariables(offered: Devices = {}, lease?: DeviceLease): Labels {
  const none = Object.keys(offered).map((kind) => [kind, []] as const);
  const kinds = [...none, ...Object.entries(lease?.names ?? {})];
  return {
    ...Object.fromEntries(kinds.map(([kind, names]) => [deviceVariable(kind), names.join(",")])),
    ...(offered["gpu"] && { [cudaName]: lease?.visible["gpu"]?.join(",") ?? "" }),
  };
}

/** In a slot's process, those that it was started with. They override the job's variables. */
export const assignedVariables = Object.fromEntries(
  Object.entries(process.env).filter(([name]) =>
    name === cudaName ? deviceVariable("gpu") in process.env : name.startsWith(devicesPrefix),
  ),
);
