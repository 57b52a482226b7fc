// The part of an order that announces the booking on a social network. The network has no idempotency keys, so each
// post is a `once` step: of the order, of its child, or of an undo that apologizes for the announcement.

import { defineTask } from "../../src/sdk/define-task.ts";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import type { UndoneTask } from "../../src/sdk/undone-task.ts";
import { has, readsBegun, undoRetryOf, type Customer, type Order } from "./customers.ts";
import { stepTimeoutMs } from "./fraud-check.ts";
import { postRefused, type Connect } from "./providers.ts";

type Context = TaskContext<undefined>;

export type Posts = ReturnType<typeof postsOf>;

export function postsOf(connect: Connect, version: number, given: Customer) {
  async function post(step: "announce" | "apologize", order: Order, ctx: Context): Promise<void> {
    const { customer } = order;
    const providers = connect(order, ctx);
    const key = ctx.stepKey(step);
    const isOnce = has(customer, "addedOnce")
      ? version > 1
      : version === 1 || !customer.posting?.losesOption;
    const send = () => providers.post(key, { step, isOnce }, () => ctx.retryAfter("100ms"));
    const timeout = has(customer, "stepTimeout") ? stepTimeoutMs : undefined;
    if (step === "announce" && customer.posting?.uploads)
      await ctx.step("upload", () => providers.upload(ctx.stepKey("upload")));
    providers.mark("reached", key);
    try {
      if (!isOnce) await ctx.step(step, send);
      else if (has(customer, "withdrawals"))
        await sendOrWithdraw(step, send, { timeout, attempts: customer.posting?.attempts }, ctx);
      else await ctx.step(step, send, { once: true, timeout });
      providers.mark("posted", key);
    } catch (error) {
      if (step === "announce" && !customer.posting?.isOptional) throw error;
    }
  }

  async function apologize(order: Order, ctx: Context, undone: UndoneTask): Promise<void> {
    const { customer } = order;
    if (has(customer, "addedOnce") && version === 1) return;
    const providers = connect(order, ctx);
    const key = undone.keyOf("announce");
    const hasBegun = readsBegun(customer) && Object(undone).begun.includes("announce");
    // 0.10.0 has only `begun`.
    const { mayHaveRun }: Partial<UndoneTask> = undone;
    const isTold = customer.posting?.asks && mayHaveRun ? mayHaveRun("announce") : hasBegun;
    providers.mark(isTold ? "told" : "untold", key);
    if (hasBegun && undone.error.message === postRefused) providers.mark("told of a refusal", key);
    if (isTold) await post("apologize", order, ctx);
  }

  const run = (order: Order, ctx: Context) => post("announce", order, ctx);
  const tasks = {
    finalNotice: defineTask({ name: "finalNotice", run }),
    notice: defineTask({ name: "notice", run, undo: apologize, ...undoRetryOf(given, 1) }),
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

/** Only a refusal withdraws the start. After any other error, a nested step raises the signal, which must not reach this one. */
function sendOrWithdraw(
  step: string,
  send: () => Promise<string>,
  { timeout, attempts }: { timeout: number | undefined; attempts: number | undefined },
  ctx: Context,
): Promise<unknown> {
  const run = (own: Withdrawing) =>
    send().catch((error: unknown) => {
      if (Object(error).message === postRefused) return withdraw(own, error);
      return ctx.step(`${step}:look up`, (nested) => withdraw(nested, error), { once: true });
    });
  const retry = attempts === undefined ? undefined : { attempts, backoff: 400 };
  return ctx.step(step, run, { once: true, timeout, retry });
}

/** 0.10.0 has no such signal. */
interface Withdrawing {
  readonly noEffect?: (error: unknown) => unknown;
}

function withdraw({ noEffect }: Withdrawing, error: unknown): never {
  throw noEffect ? noEffect(error) : error;
}
