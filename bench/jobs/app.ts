/** The app whose jobs are enqueued by name. It has the tasks of tasks.ts, and two sorts that only named jobs need. */
import { defineTask } from "skein";
import { total, type Input } from "../application.ts";
import { crowd, mapping, plain, printing, running, waiting } from "./tasks.ts";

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

export const tasks = [plain, printing, waiting, crowd, mapping, running, varied, gather].flat();
