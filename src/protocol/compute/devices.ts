// Devices are amounts whose units have names. The leader only counts them, and the worker chooses the names.

import { limits } from "../limits.ts";
import type { Amounts } from "../model.ts";
import type { Devices } from "../model/workers.ts";

export const devicesPrefix = "SKEIN_DEVICES_";

export const devicesHint =
  "List each device once, as in --device gpu=0,1. This also sets the amount. A name may contain letters, digits and _ / . : @ # + -.";

export function deviceVariable(kind: string): string {
  return devicesPrefix + kind.toUpperCase().replace(/\W/g, "_");
}

/** "gpu 0,1 and fpga a" */
export function devicesText(devices: Devices = {}): string {
  const kinds = Object.entries(devices).map(([kind, names]) => `${kind} ${names.join(",")}`);
  return kinds.join(" and ");
}

export function deviceAmounts(devices: Devices = {}): Amounts {
  const kinds = Object.entries(devices);
  return Object.fromEntries(kinds.map(([kind, names]) => [kind, names.length * 1_000]));
}

/** Why a worker with these amounts cannot offer these devices, or undefined if it can. */
export function devicesFault(devices: Devices, amounts: Amounts): string | undefined {
  const kinds = Object.keys(devices);
  if (kinds.length > limits.devicesMax)
    return `A worker can have at most ${limits.devicesMax} device kinds.`;
  for (const [kind, names] of Object.entries(devices)) {
    // Sleeping tasks lend cpu and memory, and shared slots exceed them. A device allows neither.
    if (!/^[A-Za-z][\w.:@#-]{0,127}$/.test(kind) || kind === "cpu" || kind === "memory")
      return `${JSON.stringify(kind)} is not a valid device kind.`;
    const twin = kinds.find((one) => one !== kind && deviceVariable(one) === deviceVariable(kind));
    if (twin) return `${kind} and ${twin} would share the variable ${deviceVariable(kind)}.`;
    if (names.length === 0 || names.length > limits.devicesMax)
      return `A worker can have 1 to ${limits.devicesMax} devices per kind, but ${kind} has ${names.length}.`;
    const wrong = names.find((name) => !/^[\w/][\w/.:@#+-]{0,127}$/.test(name));
    if (wrong !== undefined) return `${JSON.stringify(wrong)} is not a valid device name.`;
    const twice = names.find((name, i) => names.indexOf(name) < i);
    if (twice !== undefined) return `The device ${kind} ${twice} is listed twice.`;
    if (Object.hasOwn(amounts, kind) && amounts[kind] !== names.length * 1_000)
      return `The amount of ${kind} does not match its device count (${names.length}).`;
  }
  return undefined;
}
