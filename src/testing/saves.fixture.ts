// Tasks that checkpoint, for saves.test.ts.

import { defineTask, type StoredFile } from "../sdk/index.ts";

interface Rich {
  readonly grid: Float64Array;
  readonly names: Map<string, bigint>;
  readonly file: StoredFile;
}

/** The first attempt saves and fails. The second one returns what it finds. */
export const resumes = defineTask({
  name: "resumes",
  async run(cells: number, { checkpoint, lastCheckpoint, put }) {
    const found = await lastCheckpoint<Rich>();
    if (found) return { ...found, text: await found.value.file.text() };
    const grid = new Float64Array(cells).fill(Math.PI);
    const saving = checkpoint(7, {
      grid,
      names: new Map([["a", 1n]]),
      file: await put("x".repeat(cells)),
    });
    grid.fill(0);
    await saving;
    throw new Error("the first attempt fails");
  },
});

export const hurries = defineTask({
  name: "hurries",
  async run(_: null, ctx) {
    // The first value is stored before it is saved, so the others could overtake it.
    for (const step of [0, 1, 2])
      void ctx.checkpoint(step, "x".repeat(step === 0 ? 100_000 : step));
    return ctx.lastCheckpoint();
  },
});

export const savesWrongly = defineTask({
  name: "savesWrongly",
  async run(_: null, ctx) {
    await ctx.checkpoint(5, null);
    const tries = [ctx.checkpoint(-1, 0), ctx.checkpoint(6, () => {}), ctx.checkpoint(4, 0)];
    const messages = await Promise.all(
      tries.map((one) => one.catch(({ message }: Error) => message)),
    );
    return { messages, saved: await ctx.lastCheckpoint() };
  },
});

/** In the first round, rank 0 gets one step further than rank 1, and then fails. */
export const ranks = defineTask({
  name: "ranks",
  async run(_: null, { gang, checkpoint, lastCheckpoint, attempt }) {
    if (attempt > 1) return lastCheckpoint();
    await checkpoint(1, `rank ${gang.rank}`);
    await gang.barrier();
    if (gang.rank > 0) await gang.receive(0);
    await checkpoint(2, "too far");
    throw new Error("the first round fails");
  },
});
