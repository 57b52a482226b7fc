// The option that names a worker's devices.

import type { Command } from "commander";
import { devicesFault, devicesHint } from "../../protocol/compute/devices.ts";
import type { Devices } from "../../protocol/model.ts";
import { collected } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

export interface DeviceFlag {
  readonly device?: readonly string[] | undefined;
}

export function deviceOption(command: Command): Command {
  const text = "devices to assign to tasks, such as gpu=0,1; may be repeated";
  return command.option("--device <kind=names>", text, collected);
}

export function devicesOf({ device }: DeviceFlag): Devices | undefined {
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
  return devices;
}

/** Checks the option, and returns it as words for the command line of `skein worker`. */
export function deviceWords(flags: DeviceFlag & { readonly workers: number }): string[] {
  if (devicesOf(flags) && flags.workers !== 1) {
    const hint =
      "Omit --workers. Start each additional worker with its own devices: skein worker --id w2 --device gpu=1";
    throw usageError(
      "--device requires exactly one worker, because workers cannot share a device.",
      hint,
    );
  }
  return (flags.device ?? []).flatMap((text) => ["--device", text]);
}
