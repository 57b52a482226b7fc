// The app of apps.fixture.ts.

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
  run: (format) => {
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
  run: async (_, ctx) => {
    await ctx.step("book", () => "room 4");
    throw new Error("The flight is full");
  },
  undo: () => "released",
});
