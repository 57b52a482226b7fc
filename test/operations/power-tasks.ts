import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

/** Its result is another one each time that it runs: whoever reads it twice sees whether it is still the same. */
export const drawn = defineTask({
  name: "drawn",
  run: async (n: number) => {
    console.log(`task ${n} prints`);
    await sleep(n % 20);
    return `${n}:${randomUUID()}`;
  },
});
