import { randomBytes } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineTask } from "skein";

/** Returns random text. With a gate, it waits for that file, and leaves a file before and after. */
export const noise = defineTask({
  name: "noise",
  async run({ length, gate }: { length: number; gate?: string }) {
    console.log(`making ${length}`);
    if (gate) {
      writeFileSync(`${gate}.reached`, "");
      while (!existsSync(gate)) await setTimeout(20);
      writeFileSync(`${gate}.passed`, "x", { flag: "a" });
    }
    return randomBytes(length).toString("base64").slice(0, length);
  },
});
