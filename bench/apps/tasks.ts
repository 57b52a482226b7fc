/** The app that the measurements of steps, tenants, hooks and deploys run. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type JobHookEvent } from "skein";
import { stepsEach } from "../application.ts";
import { monotonicMs } from "../clock.ts";
import { note } from "../task-notes.ts";

/** Returns how long each of its steps took. */
const stepper = defineTask({
  name: "stepper",
  run: async (steps: number, ctx) => {
    const times: number[] = [];
    while (times.length < steps) {
      const began = monotonicMs();
      await ctx.step(`step:${times.length}`, () => times.length);
      times.push(monotonicMs() - began);
    }
    return times;
  },
});

/** Returns the time at which its code resumed after the event. */
const flow = defineTask({
  name: "flow",
  perSlot: 200,
  run: async (n: number, ctx) => {
    for (let i = 0; i < stepsEach; i++) await ctx.step(`step:${i}`, () => ({ order: n, part: i }));
    await ctx.waitFor("go", { timeout: "7d" });
    return monotonicMs();
  },
});

const turn = defineTask({
  name: "turn",
  run: async (tenant: string) => {
    note(tenant);
    await sleep(20);
  },
});

const failing = defineTask({
  name: "failing",
  retry: { attempts: 1 },
  run: (n: number) => {
    throw new Error(`card ${n} was declined`);
  },
});

const refund = defineTask({
  name: "refund",
  perSlot: 4,
  run: ({ job }: JobHookEvent<number>, ctx) => note(job.input, ctx.job),
});

/** Each build lies in a folder of its own, so the module's URL tells which code an attempt ran. */
const napper = defineTask({
  name: "napper",
  perSlot: 200,
  run: async (_: null, ctx) => {
    note(ctx.job, import.meta.url, monotonicMs());
    await ctx.sleep("nap", "3s");
  },
});

export const tasks = [stepper, flow, turn, failing, refund, napper];
