// The durations that the scaling policies use. They come from `limits`, unless a test shortens some of them.

import { limits } from "../protocol/limits.ts";

type Name = Extract<keyof typeof limits, `${"sleep" | "scal" | "pool"}${string}Ms`>;

export type ScalingTimes = Readonly<Record<Name, number>>;

/** Reads a list such as "sleepAfterMs=2000,poolIdleMs=500". The other times keep their limits. */
export function scalingTimes(list = ""): ScalingTimes {
  const pairs = [...list.matchAll(/(\w+Ms)=(\d+)/g)].map(([, name, ms]) => [name, Number(ms)]);
  // The pattern admits only numbers, and a name that is not a time is never read.
  return { ...limits, ...(Object.fromEntries(pairs) as Partial<ScalingTimes>) };
}
