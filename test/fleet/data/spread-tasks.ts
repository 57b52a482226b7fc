/** Tasks that make a file on one worker and read it on others. */
import { createHash, randomBytes } from "node:crypto";
import { defineTask, type StoredFile } from "skein";

async function* noise(size: number): AsyncGenerator<Uint8Array> {
  const block = randomBytes(2 ** 20);
  for (let at = 0; at < size; at += block.length) {
    block.writeDoubleLE(at);
    yield Buffer.from(block.subarray(0, size - at));
  }
}

/** The file is scratch data, so it has exactly one source. */
export const make = defineTask({
  name: "make",
  scratch: true,
  run: (size: number, ctx) => ctx.put(noise(size)),
});

/** Reads one piece, which a task gets only when its worker has all that it asked for. */
export const receive = defineTask({
  name: "receive",
  run: async ({ file, from }: { file: StoredFile; from: number }) => {
    const reader = file.slice(from).stream().getReader();
    await reader.read();
    await reader.cancel();
  },
});

export const digest = defineTask({
  name: "digest",
  run: async (file: StoredFile) => {
    const hasher = createHash("sha256");
    for await (const bytes of file.stream()) hasher.update(bytes);
    return hasher.digest("hex");
  },
});
