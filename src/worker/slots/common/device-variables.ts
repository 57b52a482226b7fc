// The variables that tell a slot's programs which devices they have.

import { devicesPrefix, deviceVariable } from "../../../protocol/compute/devices.ts";
import type { Labels } from "../../../protocol/model.ts";
import type { Devices } from "../../../protocol/model/workers.ts";
import type { DeviceLease } from "../executor.ts";

const cudaName = "CUDA_VISIBLE_DEVICES";
const hipName = "HIP_VISIBLE_DEVICES";

/** Without a lease the variables are set to empty strings, because CUDA treats an unset variable as all GPUs. */
export function deviceVariables(offered: Devices = {}, lease?: DeviceLease): Labels {
  const none = Object.keys(offered).map((kind) => [kind, []] as const);
  const kinds = [...none, ...Object.entries(lease?.names ?? {})];
  return {
    ...Object.fromEntries(kinds.map(([kind, names]) => [deviceVariable(kind), names.join(",")])),
    ...(offered["gpu"] && gpuVariables(offered["gpu"], lease?.visible["gpu"] ?? [])),
  };
}

/**
 * AMD's HIP prefers its own variable to CUDA's, and treats an empty value as all GPUs. It numbers only the GPUs in
 * ROCR_VISIBLE_DEVICES, so names that come from that list are translated to their positions in it.
 */
function gpuVariables(offered: readonly string[], visible: readonly string[]): Labels {
  const ofRuntime = process.env["ROCR_VISIBLE_DEVICES"]?.split(",") ?? [];
  const areListed = offered.every((name) => ofRuntime.includes(name));
  const forHip = areListed ? visible.map((name) => ofRuntime.indexOf(name)) : visible;
  return { [cudaName]: visible.join(","), [hipName]: forHip.join(",") || "-1" };
}

/** In a slot's process, those that it was started with. They override the job's variables. */
export const assignedVariables = Object.fromEntries(
  Object.entries(process.env).filter(([name]) =>
    name === cudaName || name === hipName
      ? deviceVariable("gpu") in process.env
      : name.startsWith(devicesPrefix),
  ),
);
