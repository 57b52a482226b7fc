/** The app whose jobs are enqueued by name. It has the tasks of tasks.ts, and those that only named jobs need. */
import { defineTask } from "skein";
import { total, type Input } from "../application.ts";
import { crowd, mapping, ordinary, plain, printing, running, steps, waiting } from "./tasks.ts";

export const variety = { names: 200, tenants: 1_000 } as const;

export const varied = Array.from({ length: variety.names }, (_, i) =>
  defineTask({ name: `varied-${i}`, run: ({ n }: Input) => n }),
);

/** An enqueue's input is plain JSON and cannot hold outputs. So this parent reads them, as BullMQ's does. */
export const gather = defineTask({
  name: "gather",
  perSlot: 200,
  run: async (children: { task: string; id: string }[], { skein }) => {
    const results = await Promise.all(children.map(({ task, id }) => skein.job(task, id).result()));
    return total(results.map(Number));
  },
});

/** Runs a step, and is then suspended until an event that never comes. */
export const parked = defineTask({
  name: "parked",
  perSlot: 200,
  run: async ({ n }: Input, ctx) => {
    await ctx.step("reserve", () => n);
    await ctx.waitFor("paid", { timeout: "7d" });
  },
});

const shared = [plain, printing, waiting, crowd, ordinary, steps, mapping, running];
export const tasks = [...shared, varied, gather, parked].flat();
