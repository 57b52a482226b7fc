// The app of apps.fixture.ts.

import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const order = defineTask({
  name: "order",
  retry: { attempts: 5 },
  run: async ({ customer }, ctx) => {
    await ctx.step("reserve", () => ({ shelf: "B4", customer }));
    return ctx.waitFor("paid", { timeout: "3d" });
  },
});

export const charge = defineTask({
  name: "charge",
  retry: { attempts: 1 },
  run: ({ customer }) => {
    throw Object.assign(new Error("The card was declined"), { status: 402, customer });
  },
});

export const remind = defineTask({
  name: "remind",
  queue: "mail",
  retry: { attempts: 1 },
  run: (format, ctx) => {
    if (format === "fax")
      return ctx.step("dial", () => sleep(60_000, null, { signal: ctx.signal }));
    if (format === "html") throw new Error("The template is missing");
    return "sent";
  },
});

export const ship = defineTask({
  name: "ship",
  retry: { attempts: 1 },
  input: {
    "~standard": {
      version: 1,
      vendor: "shop",
      validate: (value) =>
        value?.parcel ? { value } : { issues: [{ message: "needs a parcel" }] },
    },
  },
  run: async (_, ctx) => {
    await ctx.step("pack", () => crypto.randomUUID());
    await ctx.step("print label", () => crypto.randomUUID());
    await ctx.step("<b>notify</b>", () => crypto.randomUUID());
    throw new Error("The courier did not come");
  },
});

export const trip = defineTask({
  name: "trip",
  retry: { attempts: 1 },
  run: async (input, ctx) => {
    await ctx.step("book", () => "room 4");
    if (input?.isPaid) await ctx.step("pay", () => "receipt 1", { once: true });
    throw new Error("The flight is full");
  },
  undo: () => "released",
});

export const tour = defineTask({
  name: "tour",
  retry: { attempts: 2, backoff: 200 },
  run: async (customer, ctx) => {
    const book = (what, ms) =>
      ctx.step(what, () => {
        console.log(`booking the ${what}`);
        return sleep(ms, { customer });
      });
    await Promise.all([book("flight", 240), book("hotel", 150)]);
    await ctx.step("pay", async () => {
      await sleep(80);
      if (ctx.attempt === 1) throw new Error(`The bank did not respond for ${customer}`);
    });
    await ctx.invoke("confirm", remind, null);
    await ctx.waitFor("approved", { timeout: "3d" });
    await book("seat", 120);
    await ctx.waitFor("boarded", { timeout: "30d" });
  },
  undo: (_customer, ctx) => ctx.step("refund", () => "refunded"),
});

export const crawl = defineTask({
  name: "crawl",
  retry: { attempts: 1 },
  run: async (_input, ctx) => {
    await Promise.all(Array.from({ length: 999 }, (_, n) => ctx.step(`page ${n}`, () => n)));
    await ctx.step("index", () => {
      throw new Error("The index is full", { cause: new RangeError("no space left") });
    });
  },
});
