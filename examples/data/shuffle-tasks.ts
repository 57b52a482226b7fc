// The two steps of a distributed sort. A row is a 64-bit number: its key above, and its id below.
import { defineTask, type StoredFile } from "skein";

interface Run {
  file: StoredFile;
  /** Reducer r gets the bytes from cuts[r] to cuts[r + 1]. */
  cuts: number[];
}

/** Makes up rows, sorts them, and returns one file. A file for each reducer would be many small blobs. */
export const sortRun = defineTask({
  name: "sort-run",
  run: async (input: { from: number; to: number; reducers: number }, ctx): Promise<Run> => {
    const { from, to, reducers } = input;
    const rows = new BigUint64Array(to - from);
    const view = new DataView(rows.buffer);
    const cuts = Array.from({ length: reducers + 1 }, () => 0);
    for (let id = from; id < to; id++) {
      const key = Math.imul(id, 0x9e3779b1) >>> 0;
      view.setUint32(8 * (id - from), id, true);
      view.setUint32(8 * (id - from) + 4, key, true);
      const next = Math.floor((key / 2 ** 32) * reducers) + 1;
      cuts[next] = (cuts[next] ?? 0) + 8;
    }
    let end = 0;
    const file = await ctx.put(new Uint8Array(rows.sort().buffer), { name: `run-${ctx.task}` });
    return { file, cuts: cuts.map((bytes) => (end += bytes)) };
  },
});

/** Sorts one range of keys. It fetches only its own slice of each file, from the workers that have it. */
export const mergeRange = defineTask({
  name: "merge-range",
  run: async ({ runs, reducer }: { runs: Run[]; reducer: number }, ctx) => {
    const slices = runs.map(({ file, cuts }) => file.slice(cuts[reducer], cuts[reducer + 1]));
    const all = await new Blob(await Promise.all(slices.map((one) => one.bytes()))).arrayBuffer();
    new BigUint64Array(all).sort();
    const name = `part-${String(reducer).padStart(3, "0")}.bin`;
    return ctx.put(new Uint8Array(all), { name });
  },
});
