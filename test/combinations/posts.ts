// The part of an order that announces the booking on a social network. The network has no idempotency keys, so each
// post is a `once` step: of the order, of its child, or of an undo that apologizes for the announcement.

import { defineTask } from "../../src/sdk/define-task.ts";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import type { UndoneTask } from "../../src/sdk/undone-task.ts";
import { has, type Order } from "./customers.ts";
import { stepTimeoutMs } from "./fraud-check.ts";
import type { Connect } from "./providers.ts";

type Context = TaskContext<undefined>;

export type Posts = ReturnType<typeof postsOf>;

export function postsOf(connect: Connect, version: number) {
  async function post(step: "announce" | "apologize", order: Order, ctx: Context): Promise<void> {
    const { customer } = order;
    const providers = connect(order, ctx);
    const key = ctx.stepKey(step);
    const isOnce = version === 1 || !customer.posting?.losesOption;
    const send = () => providers.post(key, { step, isOnce }, () => ctx.retryAfter("100ms"));
    const timeout = has(customer, "stepTimeout") ? stepTimeoutMs : undefined;
    providers.mark("reached", key);
    try {
      await (isOnce ? ctx.step(step, send, { once: true, timeout }) : ctx.step(step, send));
    } catch (error) {
      if (step === "announce" && !customer.posting?.isOptional) throw error;
    }
  }

  async function apologize(order: Order, ctx: Context, undone: UndoneTask): Promise<void> {
    const isTold = undone.begun.includes("announce");
    connect(order, ctx).mark(isTold ? "told" : "untold", undone.keyOf("announce"));
    if (isTold) await post("apologize", order, ctx);
  }

  const run = (order: Order, ctx: Context) => post("announce", order, ctx);
  const tasks = {
    finalNotice: defineTask({ name: "finalNotice", run }),
    notice: defineTask({ name: "notice", run, undo: apologize }),
  };

  async function announce(order: Order, ctx: Context): Promise<void> {
    const { posting } = order.customer;
    const child = posting?.hasChildUndo ? tasks.notice : tasks.finalNotice;
    if (posting?.by === "order") await run(order, ctx);
    else if (posting?.by === "invoke") await ctx.invoke("notice", child, order);
    else await ctx.skein.run(child, order);
    connect(order, ctx).mark("passed", ctx.stepKey("announce"));
  }

  return { tasks, announce, apologize };
}
