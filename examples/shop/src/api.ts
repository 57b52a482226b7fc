// The shop's web server. Its bundle contains none of the jobs' code. A real one would also check who calls it.

import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { createProducer, SkeinError } from "skein/producer";
import { db, findOrder, type Order } from "@/db.ts";
import type * as app from "./jobs.ts";

const jobs = createProducer<typeof app>();
const api = new Hono();

/**
 * The id makes this safe to repeat, but only while Skein keeps the job. The database remembers
 * longer, so call this only for an order whose state is still "new". The payment handler does not
 * know `payWithin`, so without `keepFirst` its call would conflict with the first.
 */
function begin({ id, seller, customer }: Order, payWithin = "3d") {
  const options = { id: String(id), keepFirst: true, tenant: seller, labels: { customer } };
  return jobs.enqueue("order", { id, payWithin }, options);
}

/** Skein removes an ended job after its retention, which is 30 days by default. */
function ignoreRemoved(error: unknown): undefined {
  if (error instanceof SkeinError && error.code === "not_found") return undefined;
  throw error;
}

// A client that got no answer just sends its request again.
api.put("/orders/:id", async (c) => {
  const { payWithin, ...given } = await c.req.json<Order & { payWithin?: string }>();
  const order = { ...given, id: Number(c.req.param("id")) };
  const values = [order.id, order.seller, order.customer, order.cents];
  await db.query("INSERT INTO orders VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING", values);
  const stored = await findOrder(order.id);
  // The insert has kept the first order with this number, and another one must not get its job.
  const fields = ["seller", "customer", "cents"] as const;
  if (!stored || fields.some((name) => stored[name] !== order[name]))
    return c.json({ error: "Another order has this number." }, 409);
  if (stored.state === "new") return c.json(await begin(stored, payWithin));
  const id = String(order.id);
  const job = await jobs.job("order", id).view().catch(ignoreRemoved);
  return c.json({ id, jobId: job?.id, created: false });
});

// The order's `undo` refunds a payment that it has accepted. A later payment is late.
api.delete("/orders/:id", async (c) => {
  const order = await findOrder(Number(c.req.param("id")));
  if (!order) return c.notFound();
  // An unpaid job that has not started gets no undo, so nothing would close its order.
  if (order.state === "new") return c.json({ error: "The order has not started. Try again." }, 409);
  await jobs.job("order", String(order.id)).cancel();
  return c.json({});
});

// The payment provider calls this, perhaps twice, and perhaps after the order has expired.
api.post("/payments", async (c) => {
  const { order: number, id } = await c.req.json<{ order: number; id: string }>();
  const order = await findOrder(number);
  if (!order) return c.notFound();
  // The server may have died between storing the order and enqueueing it.
  if (order.state === "new") await begin(order);
  const job = jobs.job("order", String(order.id));
  const sent = await job.send("paid", { id }, { keepFirst: true }).catch(ignoreRemoved);
  const wasPaid = order.state === "paid" || order.state === "refunded";
  const outcome = sent ?? (wasPaid ? "duplicate" : "late");
  if (outcome === "late") await jobs.enqueue("refund", { id }, { id, keepFirst: true });
  return c.json({ outcome });
});

// Sellers take turns, so a long list of one does not hold up the mails of another.
api.post("/sellers/:seller/newsletters", async (c) => {
  const { to, text } = await c.req.json<{ to: string[]; text: string }>();
  const tenant = c.req.param("seller");
  const sent = await jobs.enqueueMany(
    to.map((one) => ({ task: "mail", input: { to: one, text }, tenant })),
  );
  return c.json({ mails: sent.length });
});

api.delete("/customers/:name", async (c) => {
  const name = [c.req.param("name")];
  const { rows } = await db.query<Order>("SELECT id FROM orders WHERE customer = $1", name);
  for (const { id } of rows) await jobs.job("order", String(id)).delete().catch(ignoreRemoved);
  await db.query("DELETE FROM orders WHERE customer = $1", name);
  return c.json({ orders: rows.length });
});

api.onError((error, c) => {
  console.error(error);
  const isTransient = error instanceof SkeinError && error.code === "outcome_unknown";
  return c.json({ error: error.message }, isTransient ? 503 : 500);
});

serve({ fetch: api.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT) }, ({ port }) =>
  console.log(`The shop is listening on http://127.0.0.1:${port}`),
);
