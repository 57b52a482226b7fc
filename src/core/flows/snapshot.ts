// Converts a job's flow to what a snapshot holds and back, and rebuilds what is derived from it.

import { isEnded } from "../columns.ts";
import type { Job, State } from "../state.ts";
import type { Child, Family, JobFlow } from "./flow.ts";
import { countAsleep } from "./sleep.ts";
import { addUnique } from "./unique.ts";

type Stored = Omit<JobFlow, "families" | "asleepOn" | "held" | "heldUntil" | "heldUntilWall"> & {
  /** The stored names of `held`, `heldUntil` and `heldUntilWall`. */
  readonly asking: number;
  readonly askUntil: number;
  readonly askUntilWall: number;
  readonly families: readonly (Omit<Family, "children" | "inherited" | "waits"> & {
    readonly inherited?: readonly [string, Child][];
    readonly children: readonly [number, Child][];
    readonly waits: readonly number[];
  })[];
};

export function encodeFlow(flow: JobFlow): unknown {
  const { asleepOn: _derived, families, held, heldUntil, heldUntilWall, ...rest } = flow;
  return {
    ...rest,
    asking: held,
    askUntil: heldUntil,
    askUntilWall: heldUntilWall,
    families: [...families.values()],
  };
}

export function decodeFlow(stored: unknown): JobFlow {
  const { families, asking, askUntil, askUntilWall, ...rest } = stored as Stored;
  const pairs = families.map(({ inherited, ...one }): [number, Family] => [
    one.task,
    {
      ...one,
      children: new Map(one.children),
      waits: new Set(one.waits),
      ...(inherited && { inherited: new Map(inherited) }),
    },
  ]);
  return {
    ...rest,
    held: asking,
    heldUntil: askUntil,
    heldUntilWall: askUntilWall,
    families: new Map(pairs),
    asleepOn: new Map(),
  };
}

export function deriveFlow(state: State, job: Job): void {
  if (job.spec.unique !== undefined && job.ended === "") addUnique(state, job);
  for (const family of job.flow?.families.values() ?? []) {
    if (family.waits.size > 0) countAsleep(state, job, family.task, 1);
    if (isEnded(job.tasks, family.task)) state.orphans.add(family);
  }
}
