/**
 * The second load of the soak, and its audit. Unlike the orders of `FlowLoad`, a parcel is enqueued once and without
 * an id, so nothing hides an enqueue that is lost or applied twice.
 */
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { defineTask } from "skein";
import type { Producer } from "skein/producer";
import { note } from "../../../bench/lib/task-notes.ts";

const steps = ["pack", "deliver"];
const pieces = [1, 2, 3];
const ways = ["streamed", "committed", "streamed", "committed", "rolled back"] as const;
const wayOf = (n: number) => ways[n % ways.length];

export const parcel = defineTask({
  name: "parcel",
  async run(n: number, ctx) {
    for (const step of steps) {
      await ctx.step(step, async () => {
        note("parcel", n, step);
        for (const piece of pieces) {
          ctx.emit(`${step} ${piece}`);
          await sleep(100);
        }
      });
      // No caller waits for a committed parcel, so it can outlive its instance and its master.
      if (step === "pack") await ctx.sleep("travel", wayOf(n) === "committed" ? "12s" : "1s");
    }
  },
});

/** Rejects if the enqueue fails, or if the stream does not have each value once and in order. */
export async function sendParcel(n: number, jobs: Producer, database: string): Promise<void> {
  if (wayOf(n) !== "streamed") return transact(n, jobs, database);
  const { id } = await jobs.enqueue("parcel", n);
  note("accepted", n);
  const read: unknown[] = [];
  for await (const item of jobs.job("parcel", id).stream())
    read.push(item.kind === "value" ? item.value : JSON.stringify(item));
  const emitted = steps.flatMap((step) => pieces.map((piece) => `${step} ${piece}`));
  if (read.join() !== emitted.join()) throw new Error(`the stream of ${id} had ${read.join()}`);
}

/** The application's own table shows whether the transaction has committed, even if its response was lost. */
async function transact(n: number, jobs: Producer, database: string): Promise<void> {
  const { text, values } = jobs.sql("parcel", n);
  // The pending query rejects with the same error.
  const client = new pg.Client(database).on("error", () => {});
  const began = Date.now();
  try {
    await client.connect();
    await client.query("begin");
    await client.query("insert into parcels values ($1)", [n]);
    await client.query(text, values);
    await client.query(wayOf(n) === "committed" ? "commit" : "rollback");
  } catch (error) {
    note("aborted", n, began, Date.now(), String(error));
  } finally {
    await client.end();
  }
}

export interface ParcelAccounts {
  readonly notes: readonly (readonly string[])[];
  /** The rows of the application's table. */
  readonly committed: readonly string[];
  /** When PostgreSQL was away, which is the only excuse for a failed transaction. */
  readonly outage: { readonly from: number; readonly to: number };
}

/** Returns what is wrong. */
export function auditParcels({ notes, committed, outage }: ParcelAccounts): string[] {
  const of = (what: string) => notes.filter(([first]) => first === what);
  const effects = of("parcel");
  const due = new Set([...committed, ...of("accepted").map(([, n]) => n)]);
  const wrong: string[] = [];
  for (const n of new Set([...due, ...effects.map((effect) => effect[1])])) {
    const done = effects.filter((effect) => effect[1] === n).map((effect) => effect[2]);
    if (!due.has(n)) wrong.push(`parcel ${n} ran without an enqueue`);
    else if (done.join() !== steps.join())
      wrong.push(`parcel ${n} had the effects [${done.join()}]`);
  }
  for (const [, n, from, to, error] of of("aborted")) {
    if (Number(to) < outage.from || Number(from) > outage.to)
      wrong.push(`the transaction of parcel ${n} failed: ${error}`);
  }
  return wrong;
}
