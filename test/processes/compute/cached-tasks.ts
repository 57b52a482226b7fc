// Tasks whose results show whether they have run again.

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { defineTask } from "../../../src/sdk/index.ts";

export const draw = defineTask({
  name: "draw",
  cache: true,
  run: (text: string) => `${text} ${randomUUID()}`,
});

export const parent = defineTask({
  name: "parent",
  cache: true,
  run: async (text: string, ctx) => [randomUUID(), await ctx.skein.run(draw, text)],
});

export const cutShort = defineTask({
  name: "cutShort",
  cache: true,
  async run(mark: string, ctx) {
    if (existsSync(mark)) return "whole";
    writeFileSync(mark, "");
    await once(ctx.signal, "abort");
    return "half";
  },
});

export const numbered = defineTask({ name: "numbered", run: (_: string, ctx) => ctx.task });

export const labelled = defineTask({ name: "labelled", run: (_: string, ctx) => ctx.labels["a"] });

export const keeping = defineTask({
  name: "keeping",
  setup: (ctx) => ctx.kept("model"),
  run: (_: string, ctx) => ctx.setup ?? null,
});
