// The option that names a worker's devices.

import type { Command } from "commander";
import { devicesFault, devicesHint, deviceVariable } from "../../protocol/compute/devices.ts";
import type { Devices } from "../../protocol/model/workers.ts";
import { collected } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

export interface DeviceFlag {
  readonly device?: readonly string[] | undefined;
}

export function deviceOption(command: Command): Command {
  const text = "devices to assign to tasks, such as gpu=0,1; may be repeated";
  return command.option("--device <kind=names>", text, collected);
}

type Environment = Readonly<Record<string, string | undefined>>;

export function devicesOf({ device }: DeviceFlag, env: Environment = {}): Devices | undefined {
  if (!device) return undefined;
  const kinds = new Map<string, string[]>();
  for (const text of device) {
    const [, kind = "", names] = /^(.*?)=(.+)$/s.exec(text) ?? [];
    if (!names)
      throw usageError(
        `--device ${JSON.stringify(text)} is missing a kind or device names.`,
        devicesHint,
      );
    kinds.set(kind, [...(kinds.get(kind) ?? []), ...names.split(",")]);
  }
  const devices = Object.fromEntries(kinds);
  const fault = devicesFault(devices, {});
  if (fault) throw usageError(fault, devicesHint);
  checkAllocation(devices, env);
  return devices;
}

const rocrName = "ROCR_VISIBLE_DEVICES";
const gpuVariables = ["CUDA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES", rocrName];

/** If a device was not allocated to this worker, a task would get somebody else's device, or none. */
function checkAllocation(devices: Devices, env: Environment): void {
  for (const [kind, names] of Object.entries(devices)) {
    for (const variable of [...(kind === "gpu" ? gpuVariables : []), deviceVariable(kind)]) {
      const allocated = env[variable]?.split(",").map((name) => name.trim());
      const outside = allocated && names.find((name) => !allocated.includes(name));
      if (outside === undefined || (variable === rocrName && arePositions(names, allocated)))
        continue;
      throw usageError(
        `The device ${kind} ${outside} is outside this worker's allocation, ${variable}=${JSON.stringify(env[variable])}.`,
        `Pass only names from that list to --device. If the worker may use other devices, unset ${variable}.`,
      );
    }
  }
}

/** AMD's HIP numbers only the GPUs in ROCR_VISIBLE_DEVICES, so those numbers name them too. */
function arePositions(names: readonly string[], allocated: readonly string[] = []): boolean {
  return names.every((name) => /^\d+$/.test(name) && Boolean(allocated[Number(name)]));
}

/** Checks the option, and returns it as arguments for `skein worker`. */
export function deviceWords(
  flags: DeviceFlag & { readonly workers: number },
  env?: Environment,
): string[] {
  if (devicesOf(flags, env) && flags.workers !== 1) {
    const hint =
      "Omit --workers. Start each additional worker with its own devices: skein worker --id w2 --device gpu=1";
    throw usageError(
      "--device requires exactly one worker, because workers cannot share a device.",
      hint,
    );
  }
  return (flags.device ?? []).flatMap((text) => ["--device", text]);
}
