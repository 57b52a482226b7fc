// The shop's database. All attempts in a slot share this pool.

import pg from "pg";

export interface Order {
  readonly id: number;
  readonly seller: string;
  readonly customer: string;
  readonly cents: number;
}

type State = "new" | "reserved" | "paid" | "expired" | "cancelled" | "refunded";

interface StoredOrder extends Order {
  readonly state: State;
}

export const db = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 5 });
// The pool replaces an idle connection that breaks. Without a listener, that would end the process.
db.on("error", (error) => console.warn(error.message));

export async function findOrder(id: number): Promise<StoredOrder | undefined> {
  const sql = "SELECT id, seller, customer, cents, state FROM orders WHERE id = $1";
  return (await db.query<StoredOrder>(sql, [id])).rows[0];
}

export async function setState(id: number, state: State): Promise<Order> {
  const sql = "UPDATE orders SET state = $2 WHERE id = $1 RETURNING id, seller, customer, cents";
  const [order] = (await db.query<Order>(sql, [id, state])).rows;
  if (!order) throw new Error(`There is no order ${id}.`);
  return order;
}
