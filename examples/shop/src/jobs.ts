// The shop's jobs. Workers load this module, and the API imports only its types.

import { defineApp, defineTask } from "skein";
import { db, setState, type Order } from "@/db.ts";
import { drawInvoice, totalOf } from "@/invoice.ts";
import { callProvider } from "@/provider.ts";

export const app = defineApp({ perSlot: 50 });

/** An order takes over a week, and holds no process while it waits. */
export const order = defineTask({
  name: "order",
  retry: { attempts: 5 },
  run: async ({ id, payWithin }: { id: number; payWithin: string }, ctx) => {
    await ctx.step("reserve", () => setState(id, "reserved"));
    const payment = await ctx.waitFor<{ id: string }>("paid", { timeout: payWithin });
    if (!payment) {
      await ctx.step("release", () => setState(id, "expired"));
      return "expired";
    }
    const paid = await ctx.step("confirm", () => setState(id, "paid"));
    const total = await ctx.invoke("invoice", invoice, paid);
    await ctx.invoke("receipt", mail, { to: paid.customer, text: `Order ${id}: ${total}` });
    await ctx.sleep("before-review", process.env.REVIEW_AFTER ?? "7d");
    await ctx.invoke("review", mail, { to: paid.customer, text: `How was order ${id}?` });
    return "done";
  },
  // Runs once if the order is cancelled, or fails permanently.
  undo: async ({ id }, ctx, { values }) => {
    if ("receipt" in values) return;
    const payment = values["paid"] as { id: string } | undefined;
    // A step of an undo outlasts an outage. A child would have only its own attempts.
    // An order has no concurrency key, so `pauseKey` would pause all orders.
    if (payment) await callProvider(ctx, "/refunds", payment, { pauseKey: false });
    await ctx.step("close", () => setState(id, payment ? "refunded" : "cancelled"));
  },
});

export const invoice = defineTask({
  name: "invoice",
  retry: { attempts: 3 },
  run: async (paid: Order) => {
    const picture = await drawInvoice(paid);
    await db.query("UPDATE orders SET invoice = $2 WHERE id = $1", [paid.id, picture]);
    return totalOf(paid);
  },
});

export const mail = defineTask({
  name: "mail",
  queue: "mail",
  retry: { attempts: 3 },
  concurrency: { key: "provider", limit: 2 },
  run: (message: { to: string; text: string }, ctx) => callProvider(ctx, "/mails", message),
});

/** Refunds a payment that arrives after its order has ended. */
export const refund = defineTask({
  name: "refund",
  retry: { attempts: 5 },
  concurrency: { key: "provider", limit: 2 },
  run: (payment: { id: string }, ctx) => callProvider(ctx, "/refunds", payment),
});
