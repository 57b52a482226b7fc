/** The tasks that the benchmarks run. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const noop = defineTask({ name: "noop", run: (n: number) => n });

export const nap = defineTask({ name: "nap", run: (ms: number) => sleep(ms, ms) });

export const lengthOf = defineTask({ name: "length", run: (text: string) => text.length });
