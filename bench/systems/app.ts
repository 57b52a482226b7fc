/** The app that `skein worker --app` loads. */
import { defineTask } from "skein";
import { runOrdinary, runSteps, taskNamesOf, type Input } from "../lib/application.ts";

const perSlot = 200;

const ordinary = taskNamesOf("ordinary").map((name) =>
  defineTask({ name, perSlot, run: runOrdinary }),
);

const steps = taskNamesOf("steps").map((name) =>
  defineTask({
    name,
    perSlot,
    run: ({ n }: Input, ctx) => runSteps(n, (step, run) => ctx.step(step, run)),
  }),
);

/** Runs a step, and is then suspended until an event that never comes. */
export const parked = defineTask({
  name: "parked",
  perSlot,
  run: async ({ n }: Input, ctx) => {
    await ctx.step("reserve", () => n);
    await ctx.waitFor("paid", { timeout: "7d" });
  },
});

export const tasks = [...ordinary, ...steps, parked];
