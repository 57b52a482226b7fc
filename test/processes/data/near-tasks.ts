/** Tasks that return or read a blob, and say where they ran. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const produce = defineTask({
  name: "produce",
  run: async (word: string, ctx) => ({ madeOn: ctx.worker, text: word.padEnd(100_000, word) }),
});

export const consume = defineTask({
  name: "consume",
  run: async ({ madeOn }: { madeOn: string; text: string }, ctx) => `${madeOn} to ${ctx.worker}`,
});

/** Ends when the file `gate` exists. */
export const linger = defineTask({
  name: "linger",
  run: async ({ gate }: { gate: string; text: string }, ctx) => {
    while (!existsSync(gate)) await sleep(5);
    return ctx.worker;
  },
});
