// The names of a pool's machines, such as gpu-ckqyr7-3 for machine 3 of the pool gpu.
//
// The autoscaler removes a name whose machine may exist, because it cannot know whether an interrupted `add` has created
// one. That is safe only if nobody else uses the name, so the name contains a tag of the cluster. The longest name has
// 60 characters, and a host name can have 63.
//
// 0.11.0 knows only untagged names, such as gpu-3. A pool therefore uses those below feature level 12, and for an
// autoscaler of that release. Once it has a tag, it inherits the untagged workers that the cluster has invited. They get
// numbers above those of any pool, so their names are never added again.

import { limits } from "../protocol/limits.ts";

export interface Naming {
  readonly pool: string;
  readonly tag: string | undefined;
}

const tagLevel = 12;

/** A journal id is random, and consists of lowercase letters and digits. */
export function tagOf(cluster: { journalId: string; featureLevel: number }): string | undefined {
  return cluster.featureLevel >= tagLevel ? cluster.journalId.slice(0, 6) : undefined;
}

export function machineName({ pool, tag }: Naming, machine: number): string {
  if (isInherited(machine)) return `${pool}-${machine - limits.poolMachinesMax}`;
  return tag === undefined ? `${pool}-${machine}` : `${pool}-${tag}-${machine}`;
}

/** The inverse of `machineName`. Returns undefined if the pool has no such name. */
export function machineNumber({ pool, tag }: Naming, name: string): number | undefined {
  const untagged = numberAfter(`${pool}-`, name);
  if (tag === undefined) return untagged;
  if (untagged !== undefined) return limits.poolMachinesMax + untagged;
  return numberAfter(`${pool}-${tag}-`, name);
}

export function isInherited(machine: number): boolean {
  return machine > limits.poolMachinesMax;
}

function numberAfter(prefix: string, name: string): number | undefined {
  if (!name.startsWith(prefix)) return undefined;
  const digits = name.slice(prefix.length);
  const isValid = /^[1-9]\d*$/.test(digits) && Number(digits) <= limits.poolMachinesMax;
  return isValid ? Number(digits) : undefined;
}
