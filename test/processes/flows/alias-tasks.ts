// Tasks that use the names which 0.6.0 did not have.

import { connect, defineTask } from "skein";

export const child = defineTask({
  name: "child",
  timeouts: { idle: "1m" },
  run: (n: number) => n,
});

export const parent = defineTask({
  name: "parent",
  run: async (_: null, ctx) => {
    ctx.progress(50);
    await ctx.checkpoint(3, "three");
    const options = { detached: true, onFailure: "hold", timeouts: { idle: "2m" } } as const;
    const detached = await ctx.skein.submit(child, 1, options);
    const connected = await (await connect()).map(child, [2], { detached: true });
    return { last: await ctx.lastCheckpoint(), jobs: [detached.job.id, connected.id] };
  },
});
