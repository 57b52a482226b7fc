// The part of an order that pays the venue, through a child that makes a transfer. If that child does not succeed, the
// order may fall back on a cheque. The bank cannot tell that both are one debt, so no key prevents a second payout.

import { defineTask } from "../../src/sdk/define-task.ts";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import type { Order, Payout } from "./customers.ts";
import type { Connect } from "./providers.ts";

type Context = TaskContext<undefined>;

interface Transfer {
  readonly order: Order;
  /** The order's undo voids the payouts with this reference, even one that arrives later. */
  readonly reference: string;
}

export type Payouts = ReturnType<typeof payoutsOf>;

export function payoutsOf(connect: Connect, { by, hasFallback }: Payout) {
  const task = defineTask({
    name: "transfer",
    run: async ({ order, reference }: Transfer, ctx) => {
      const providers = connect(order, ctx);
      await ctx.step("verify", () => providers.verify());
      await ctx.step("transfer", () => providers.transfer(ctx.stepKey("transfer"), reference));
    },
  });

  async function pay(order: Order, ctx: Context): Promise<void> {
    const input = { order, reference: ctx.stepKey("payout") };
    try {
      await (by === "invoke" ? ctx.invoke("transfer", task, input) : ctx.skein.run(task, input));
    } catch (error) {
      if (!hasFallback) throw error;
      const providers = connect(order, ctx);
      await ctx.step("cheque", () => providers.cheque(ctx.stepKey("cheque"), input.reference));
    }
  }

  return { task, pay };
}
