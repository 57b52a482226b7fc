// Tasks that make or read a value of a given size, for the tests of the documented limits.

import { defineTask, type StoredFile } from "skein";

export const length = defineTask({ name: "length", run: (text: string) => text.length });

export const text = defineTask({ name: "text", run: (chars: number) => "x".repeat(chars) });

export const readFiles = defineTask({
  name: "read-files",
  run: async (files: StoredFile[]) =>
    new Set(await Promise.all(files.map((file) => file.text()))).size,
});

export const makeFiles = defineTask({
  name: "make-files",
  run: (count: number, ctx) =>
    Promise.all(Array.from({ length: count }, (_, n) => ctx.put(`made ${n}`))),
});

export const throws = defineTask({
  name: "throws",
  run({ message, fields }: { message: string; fields: Record<string, string> }) {
    throw Object.assign(new Error(message), fields);
  },
});

/** Saves a value, fails, and returns the length of what its second attempt finds. */
export const saves = defineTask({
  name: "saves",
  retry: { attempts: 2, backoff: "1ms" },
  async run(chars: number, ctx) {
    const last = await ctx.lastCheckpoint<string>();
    if (last) return last.value.length;
    await ctx.checkpoint(1, "x".repeat(chars));
    throw new Error("the first attempt fails");
  },
});

export const sends = defineTask({
  name: "sends",
  async run(bytes: number, { gang }) {
    if (gang.rank === 0) return (await gang.receive(1)).byteLength;
    await gang.send(0, new Uint8Array(bytes));
    return 0;
  },
});
