/** Tasks whose results are blobs with predictable bytes. */
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export interface Making {
  readonly word: string;
  /** The length of the first attempt's result. Later attempts use the default. */
  readonly length?: number;
  /** The task writes its worker's id to this file. */
  readonly runs?: string;
  /** The task ends when this file exists. */
  readonly gate?: string;
}

export const textOf = (word: string, length = 100_000): string => word.padEnd(length, word);

export const make = defineTask({
  name: "make",
  run: async ({ word, length, runs, gate }: Making, ctx) => {
    if (runs !== undefined) appendFileSync(runs, `${ctx.worker}\n`);
    if (gate !== undefined) while (!existsSync(gate)) await sleep(5);
    return textOf(word, ctx.attempt === 1 ? length : undefined);
  },
});

export const measure = defineTask({
  name: "measure",
  run: async ({ text }: { text: string }) => text.length,
});
