// Tasks for undos.test.ts. They note their effects in a ledger in the folder that their input names.

import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { defineTask } from "../sdk/index.ts";

const tripSchema = z.object({
  folder: z.string(),
  name: z.string().transform((name) => name.toUpperCase()),
  /** What the task does after it has booked. It throws only until a file named "seats" exists. */
  next: z.enum(["return", "throw", "wait", "work"]),
  /** The booking returns it. */
  luggage: z.string().default(""),
});
export type Trip = z.input<typeof tripSchema>;

function note({ folder, name }: Pick<Trip, "folder" | "name">, effect: string, facts = {}): void {
  appendFileSync(
    join(folder, "ledger"),
    `${JSON.stringify({ effect: `${effect} ${name}`, ...facts })}\n`,
  );
}

let setups = 0;

/** Its undo fails while a file with the trip's name exists. */
export const trip = defineTask({
  name: "trip",
  input: tripSchema,
  retry: { attempts: 2, backoff: 1 },
  undoRetry: { attempts: 2, backoff: 1 },
  setup: () => ++setups,
  async run(input, ctx) {
    if (input.next === "work") note(input, "start");
    await ctx.step("book", () => {
      note(input, "book", { key: ctx.stepKey("book") });
      return new Map([["luggage", input.luggage]]);
    });
    if (input.next === "throw" && !existsSync(join(input.folder, "seats")))
      throw new Error("no seats");
    if (input.next === "wait") await ctx.waitFor("approve", { timeout: "1d" });
    if (input.next === "work") {
      await ctx.step("work", async () => {
        note(input, "work");
        await sleep(600_000, null, { signal: ctx.signal }).catch(() => {});
        return "finished in the grace period";
      });
    }
  },
  async undo(input, ctx, { state, error, values, keyOf }) {
    const booking = values["book"] as Map<string, string> | undefined;
    const luggage = [input.luggage.length, booking?.get("luggage")?.length];
    const facts = { state, error: error.message, work: values["work"], luggage, setup: ctx.setup };
    await ctx.step("release", () => note(input, "release", { key: keyOf("book"), ...facts }));
    await ctx.sleep("cool off", 1);
    await ctx.step("refund", () => {
      if (existsSync(join(input.folder, input.name))) throw new Error("the bank is closed");
      note(input, "refund");
    });
  },
});

export const tour = defineTask({
  name: "tour",
  run: (trips: Trip[], ctx) => ctx.invokeAll("trips", trip, trips),
  undo: ([first], _ctx, { children }) =>
    first && note({ ...first, name: "" }, "apologize", children),
});

/** It has no undo of its own. */
export const agency = defineTask({
  name: "agency",
  async run(input: Trip, ctx) {
    await ctx.step("quote", () => note(input, "quote"));
    await ctx.invoke("trip", trip, input);
  },
});

export const fare = defineTask({
  name: "fare",
  queue: "fares",
  run: (cents: number) => (cents > 0 ? cents : Promise.reject(new Error("declined"))),
});

export const party = defineTask({
  name: "party",
  queue: "parties",
  run: (_: Trip, ctx) =>
    Promise.all([
      ctx.invoke("one", fare, 1),
      ctx.invoke("declined", fare, 0),
      ctx.invokeAll("list", fare, [2]),
      ctx.invokeAll("some", fare, [3, 0, 4]),
      ctx.invokeAllSettled("settled", fare, [0, 5]),
    ]),
  undo: (input, _ctx, { values }) => note(input, "repay", { values }),
});
