/** Skein's tasks for the jobs of application.ts. Each sort of work has twenty names. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type Task, type TaskContext, type TaskPolicy } from "skein";
import * as app from "../application.ts";

type Run = (input: app.Input, ctx: Required<TaskContext>) => number | Promise<number>;

function twenty(sort: string, run: Run, policy: TaskPolicy = {}): Task<app.Input, number>[] {
  return app.names.map((name) => defineTask({ ...policy, name: `${sort}${name}`, run }));
}

export const plain = twenty("", ({ n }) => n);

export const printing = twenty("printing-", (input) => {
  console.log(app.lineOf(input));
  return input.n;
});

export const waiting = twenty("waiting-", ({ n }) => sleep(app.waitMs, n), { perSlot: 200 });

export const crowd = twenty("crowd-", ({ n }) => app.joinCrowd().then(() => n), {
  perSlot: app.crowdSize,
});

export const ordinary = twenty("ordinary-", app.runOrdinary, { perSlot: 200 });

export const steps = twenty(
  "steps-",
  ({ n }, ctx) => app.runSteps(n, (name, run) => ctx.step(name, run)),
  { perSlot: 200 },
);

export const sum = defineTask({ name: "sum", run: (results: number[]) => app.total(results) });

export const mapping = twenty(
  "mapping-",
  async ({ n }, { skein }) => {
    const children = await skein.map(app.pick(plain, n), app.childrenOf(n).map(app.inputOf));
    return app.total(await children.results());
  },
  { perSlot: 200 },
);

export const running = twenty(
  "running-",
  async ({ n }, { skein }) => {
    const run = (child: number) => skein.run(app.pick(plain, child), app.inputOf(child));
    return app.total(await Promise.all(app.childrenOf(n).map(run)));
  },
  { perSlot: 200 },
);
