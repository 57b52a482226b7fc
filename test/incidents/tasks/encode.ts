/** A task that works, except for a negative input. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const encode = defineTask({
  name: "encode",
  run: async (clip: number) => {
    await sleep(100);
    if (clip < 0) throw new RangeError(`there is no clip ${clip}`);
    return clip;
  },
});
