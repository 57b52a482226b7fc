// Tasks that make and read blobs, for the tests of workers.
import { createHash, randomBytes } from "node:crypto";
import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type StoredFile } from "skein";

export const hashOf = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

export const makeFile = defineTask({
  name: "make-file",
  run: async (size: number, ctx) => {
    const file = await ctx.put(randomBytes(size), { name: "made.bin" });
    if (hashOf(await file.bytes()) !== file.hash) throw new Error("it reads back other bytes");
    return file;
  },
});

/** Once the gate exists, it puts a stream or returns a large result. */
export const writesLate = defineTask({
  name: "writes-late",
  run: async ({ gate, puts }: { gate: string; puts: boolean }, ctx) => {
    writeFileSync(`${gate}.${puts}`, "");
    while (!existsSync(gate)) await sleep(20);
    const text = "0123456789".repeat(20_000);
    if (!puts) return text;
    const stream = Readable.from([Buffer.from(text.slice(0, 7)), Buffer.from(text.slice(7))]);
    return (await ctx.put(stream)).text();
  },
});

export interface Reading {
  readonly file: StoredFile;
  readonly by?: "bytes" | "path" | "slice";
  /** After reading, the task waits until this file exists. */
  readonly gate?: string;
}

/** Returns the hash of what it has read. A slice is bytes 1,000 to 2,000. */
export const readFile = defineTask({
  name: "read-file",
  run: async ({ file, by, gate = "/" }: Reading) => {
    const part = by === "slice" ? file.slice(1_000, 2_000) : file;
    const bytes = by === "path" ? readFileSync(await file.path()) : await part.bytes();
    while (!existsSync(gate)) await sleep(20);
    return hashOf(bytes);
  },
});

export const scribble = defineTask({
  name: "scribble",
  run: async (file: StoredFile) => {
    const path = await file.path();
    chmodSync(path, 0o644);
    writeFileSync(path, "scribbled", { flag: "r+" });
  },
});

export const makeText = defineTask({
  name: "make-text",
  run: (length: number) => randomBytes(length).toString("hex").slice(0, length),
});

export const measure = defineTask({
  name: "measure",
  run: (texts: readonly string[]) => texts.map(({ length }) => length),
});
