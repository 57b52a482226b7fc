// Tasks that read, change and make stored files.

import { chmodSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { defineCommand, defineTask, type StoredFile } from "skein";

export const make = defineTask({
  name: "make",
  run: (size: number, ctx) => ctx.put(Buffer.alloc(size, "0123456789"), { name: "digits" }),
});

export const tail = defineTask({
  name: "tail",
  run: async (file: StoredFile) => ({ file, tail: await file.slice(-3).text() }),
});

export const scribble = defineTask({
  name: "scribble",
  run: async (file: StoredFile) => {
    const path = await file.path();
    const first = readFileSync(path, "utf8").slice(0, 3);
    chmodSync(path, 0o644);
    writeFileSync(path, "bad", { flag: "r+" });
    return first;
  },
});

export const look = defineTask({
  name: "look",
  setup: async (ctx) => (await ctx.kept<StoredFile>("model"))?.path(),
  run: async (folder: StoredFile, ctx) => ({
    isSame: (await folder.path()) === ctx.setup,
    size: statSync(`${ctx.setup}/weights`).size,
  }),
});

export const twice = defineCommand<StoredFile>({
  name: "twice",
  argv: ["sh", "-c", 'cat digits "$1" > "$SKEIN_OUT/twice"', "sh", "{}"],
});

export const repeat = defineTask({
  name: "repeat",
  run: async ({ input, n }: { input: StoredFile; n: number }) => (await input.text()).repeat(n),
});

export const readPath = defineTask({
  name: "readPath",
  // As on a worker that has another disk.
  run: (path: string) => readFileSync(`/elsewhere${path}`, "utf8"),
});

export const shout = defineTask({
  name: "shout",
  run: async (file: StoredFile, ctx) => ({
    loud: await ctx.put((await file.text()).toUpperCase(), { name: file.name }),
  }),
});
