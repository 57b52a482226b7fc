// The task for the power failure tests.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

/** Returns a different result on every run, so that a test can detect a replaced result. */
export const drawn = defineTask({
  name: "drawn",
  run: async (n: number) => {
    console.log(`task ${n} prints`);
    await sleep(n % 20);
    return `${n}:${randomUUID()}`;
  },
});
