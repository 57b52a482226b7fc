/** The tasks that the benchmarks run. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const noop = defineTask({ name: "noop", run: (n: number) => n });

export const nap = defineTask({ name: "nap", run: (ms: number) => sleep(ms, ms) });

export const lengthOf = defineTask({ name: "length", run: (text: string) => text.length });

export const floats = defineTask({
  name: "floats",
  needs: { memory: "2GiB" },
  run: ({ length, first }: { length: number; first: number }) => {
    const numbers = new Float32Array(length);
    for (let n = 0; n < length; n++) numbers[n] = first + n / length;
    return numbers;
  },
});
