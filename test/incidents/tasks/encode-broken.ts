/** A version of the task in encode.ts that never works. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const brokenEncode = defineTask({
  name: "encode",
  run: async (_clip: number): Promise<number> => {
    await sleep(100);
    throw new TypeError("Cannot read properties of undefined (reading 'codec')");
  },
});
