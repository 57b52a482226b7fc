// The default id of a local worker, and a description of the resources it offers.

import { hostname } from "node:os";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { amount } from "../../text/format.ts";

/** Returns the host name, sanitized to be a valid id. */
export function idOfHost(): string {
  const name = hostname().replace(/[^A-Za-z0-9_.:@#-]/g, "-");
  return /^[A-Za-z0-9_]/.test(name) ? name.slice(0, 120) : "worker";
}

/** "8 cpus, 12 GiB, license 2, app shop 3f2a". */
export function offer(amounts: Readonly<Record<string, number>>, app?: WorkerInfo["app"]): string {
  const { cpu = 0, memory = 0, ...others } = amounts;
  const more = Object.entries(others).map(([name, n]) => `${name} ${amount(name, n)}`);
  if (app) more.push(`app ${app.name} ${app.version}`);
  const cpus = cpu === 1_000 ? "1 cpu" : `${amount("cpu", cpu)} cpus`;
  return [cpus, amount("memory", memory), ...more].join(", ");
}
