/** The function that is called, and the batch task that runs beside calls. */
import { defineTask } from "skein";

export const nothing = defineTask({ name: "nothing", run: (n: number) => n });

/** Keeps a core busy until the wall time `until`, and counts its rounds from `from` on. */
export const spin = defineTask({
  name: "spin",
  run: ({ from, until }: { from: number; until: number }) => {
    if (Date.now() > from) throw new Error("the task started too late to be measured");
    let rounds = 0;
    for (let now = Date.now(); now < until; now = Date.now()) if (now >= from) rounds++;
    return rounds;
  },
});
