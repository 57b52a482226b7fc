// A pipeline whose tasks take and return files. Joining two files stands in for the real work.

import { readFile, writeFile } from "node:fs/promises";
import { defineTask, StoredFile } from "skein";

export const align = defineTask({
  name: "align",
  run: async ({ genome, reads }: { genome: StoredFile; reads: StoredFile }, ctx) => {
    await bwa(await genome.path(), await reads.path(), "out.bam");
    return {
      bam: await ctx.put({ path: "out.bam" }, { name: `${reads.name}.bam` }),
      quality: new Float32Array(1e6),
    };
  },
});

export const merge = defineTask({
  name: "merge",
  run: ({ parts }: { parts: { bam: StoredFile; quality: Float32Array }[] }) =>
    Promise.all(parts.map(async ({ bam }) => bam instanceof StoredFile && bam.slice(-6).text())),
});

async function bwa(genome: string, reads: string, out: string): Promise<void> {
  await writeFile(out, [await readFile(genome), await readFile(reads)]);
}
