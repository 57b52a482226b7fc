/** The app of the soak of flows. A job's number says what it does, and its tasks note all that they see. */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type JobHookEvent, type TaskContext } from "skein";
import { note } from "../../../bench/task-notes.ts";

const every = {
  /** It is a job without steps. All others are flows. */
  plain: 2,
  /** Its event comes at about the time at which its wait ends. */
  racing: 3,
  failing: 5,
  /** It gets no event. */
  unpaid: 7,
} as const;

export const is = (trait: keyof typeof every, n: number): boolean => n % every[trait] === 0;

export const [napMs, patienceMs] = [500, 700];

/** An attempt that is alone in a killed slot is charged, so every job has some to spare. */
const retry = { attempts: 5, backoff: "50ms", finalErrors: ["RangeError"] } as const;
const policy = { retry, perSlot: 200 };

const say = (
  what: string,
  n: number | undefined,
  ctx: TaskContext,
  value?: string | number | null,
) => note(what, n, ctx.job, ctx.attempt, value);

function failIfMeant(n: number): void {
  if (is("failing", n)) throw new RangeError(`order ${n} was declined`);
}

const mail = defineTask({
  name: "mail",
  retry,
  run: async (n: number, ctx) => {
    say("start", n, ctx);
    await sleep(20);
    failIfMeant(n);
    return n;
  },
});

const invoice = defineTask({
  name: "invoice",
  ...policy,
  run: async (n: number, ctx) => {
    say("start", n, ctx);
    await sleep(100);
    return `${n} ${ctx.job}`;
  },
});

const order = defineTask({
  name: "order",
  ...policy,
  run: async (n: number, ctx) => {
    say("start", n, ctx);
    const reserved = await ctx.step("reserve", async () => {
      say("reserving", n, ctx);
      // The kills need something to hit.
      await sleep(200);
      return { token: randomUUID(), at: Date.now() };
    });
    say("reserved", n, ctx, reserved.token);
    await ctx.sleep("nap", napMs);
    if (Date.now() < reserved.at + napMs) say("early", n, ctx);
    // An order whose event is sure to come never ends if its wake-up is lost.
    const timeout = is("racing", n) || is("unpaid", n) ? patienceMs : "1d";
    const paid = await ctx.waitFor<number>("paid", { timeout });
    say("paid", n, ctx, paid);
    const invoiced = await ctx.invoke("invoice", invoice, n);
    say("invoiced", n, ctx, invoiced);
    failIfMeant(n);
    return n;
  },
});

const refund = defineTask({
  name: "refund",
  ...policy,
  run: async ({ job }: JobHookEvent<number>, ctx) => {
    say("start", job.input, ctx);
    await sleep(50);
    say("refunded", job.input, ctx, `${job.id} ${ctx.job}`);
  },
});

export const tasks = [mail, invoice, order, refund];
