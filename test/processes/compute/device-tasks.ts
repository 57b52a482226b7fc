// An app whose tasks tell their devices, and one whose attempts share a slot.

import { appendFileSync, existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineApp, defineTask, type Task } from "skein";

const atImport = process.env["CUDA_VISIBLE_DEVICES"];
appendFileSync(process.env["IMPORTS"] ?? "/dev/null", `[${atImport}]`);

export const app: unknown = defineApp({ name: "lab", perSlot: 4 });

export const train: Task<boolean, { pid: number; cookie: unknown }> = defineTask({
  name: "train",
  needs: { gpu: 2 },
  async run(sleeps: boolean, ctx) {
    if (sleeps) await ctx.sleep("long", "7d");
    return { pid: process.pid, cookie: process.env["SKEIN_SLOT"] };
  },
});

export const hold: Task<string, number> = defineTask({
  name: "hold",
  needs: { cpu: 2, memory: "1GiB" },
  async run(gate: string) {
    const held = Buffer.alloc(60 * 2 ** 20, 1);
    while (!existsSync(gate)) await setTimeout(50);
    return held.length;
  },
});
