// Tasks for the tests of values.

import { inspect } from "node:util";
import { z } from "zod";
import { defineTask, type StoredFile } from "skein";

/** Returns what it saw too, because tags that nobody reads would also come back unchanged. */
export const look = defineTask({
  name: "look",
  run: async (value: unknown) => ({ value, saw: inspect(value, { breakLength: Infinity }) }),
});

export const total = defineTask({
  name: "total",
  input: z.map(z.string(), z.bigint()).default(new Map()),
  run: (counts) => [...counts.values()].reduce((sum, n) => sum + n, 0n),
});

export const samples = defineTask({
  name: "samples",
  run: (length: number) => new Map([[1n, Float32Array.from({ length }, (_, i) => i + 1)]]),
});

export const forgetful = defineTask({
  name: "forgetful",
  retry: { attempts: 3 },
  run: () => ({ page: Promise.resolve("text") }),
});

export const useFiles = defineTask({
  name: "useFiles",
  run: async (files: StoredFile[], ctx) => {
    const last = files.at(-1) ?? (await ctx.put("made"));
    await last.path();
    return last.text();
  },
});
