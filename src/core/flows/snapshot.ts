// Converts a job's flow to what a snapshot holds and back, and rebuilds what is derived from it.

import { isEnded } from "../columns.ts";
import type { Job, State } from "../state.ts";
import type { Child, Family, JobFlow } from "./flow.ts";
import { countAsleep } from "./sleep.ts";
import { addUnique } from "./unique.ts";

type Stored = Omit<JobFlow, "families" | "asleepOn"> & {
  readonly families: readonly (Omit<Family, "children" | "inherited" | "waits"> & {
    readonly inherited?: readonly [string, Child][];
    readonly children: readonly [number, Child][];
    readonly waits: readonly number[];
  })[];
};

export function encodeFlow({ asleepOn: _derived, families, ...rest }: JobFlow): unknown {
  return { ...rest, families: [...families.values()] };
}

export function decodeFlow(stored: unknown): JobFlow {
  const { families, ...rest } = stored as Stored;
  const pairs = families.map(({ inherited, ...one }): [number, Family] => [
    one.task,
    {
      ...one,
      children: new Map(one.children),
      waits: new Set(one.waits),
      ...(inherited && { inherited: new Map(inherited) }),
    },
  ]);
  return { ...rest, families: new Map(pairs), asleepOn: new Map() };
}

export function deriveFlow(state: State, job: Job): void {
  if (job.spec.unique !== undefined && job.ended === "") addUnique(state, job);
  for (const family of job.flow?.families.values() ?? []) {
    if (family.waits.size > 0) countAsleep(state, job, family.task, 1);
    if (isEnded(job.tasks, family.task)) state.orphans.add(family);
  }
}
