// The part of an order that bids for an upgrade until a deadline or an event. The bid is a step that often fails, so
// the race is usually decided during a backoff. It runs in the order, or in a child that ends with the race.

import { defineTask } from "../../src/sdk/define-task.ts";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import type { Order, Race } from "./customers.ts";
import type { Connect } from "./providers.ts";

type Context = TaskContext<undefined>;

export type Auction = ReturnType<typeof auctionOf>;

export function auctionOf(connect: Connect, race: Race) {
  const retry = { attempts: race.attempts, backoff: race.delaysMs };

  /** The bid may go on after the race, so the caller awaits it before it returns. */
  async function begin(order: Order, ctx: Context): Promise<{ end?: Promise<unknown> }> {
    const providers = connect(order, ctx);
    const key = ctx.stepKey("bid");
    const bid = () => providers.bid(key, ctx.signal);
    providers.mark("racing", key);
    const step = ctx.step("bid", bid, race.policy === "step" ? { retry } : {});
    const rival: Promise<unknown> =
      race.rival === "sleep"
        ? ctx.sleep("closing", `${race.rivalMs}ms`)
        : ctx.waitFor("closing", { timeout: "20s" });
    const ended = () => "bid ended" as const;
    const end = step.then(ended, ended);
    const outcome = await Promise.race([end, rival.then(() => "closed" as const)]);
    providers.mark(outcome, key);
    if (outcome === "closed" && race.stopsWaiting)
      providers.mark((await ctx.stopWaiting("bid")) === null ? "bid dropped" : "bid kept", key);
    return race.stopsWaiting ? {} : { end };
  }

  const run = async (order: Order, ctx: Context) => void (await (await begin(order, ctx)).end);
  const task = defineTask({ name: "auction", run, ...(race.policy === "task" && { retry }) });
  const enter: typeof begin = (order, ctx) =>
    race.by === "order" ? begin(order, ctx) : ctx.invoke("auction", task, order).then(() => ({}));
  return { task, enter };
}
