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
