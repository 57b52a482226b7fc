// The part of an order that sends gifts to the customer's friends, each through a child of `ctx.skein`.

import { defineTask } from "../../src/sdk/define-task.ts";
import type { Outcome } from "../../src/sdk/results/outcomes.ts";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import { has, undoRetryOf, type Customer, type Order, type Round } from "./customers.ts";
import type { Connect, PackingList, ProviderClient, Receipt } from "./providers.ts";

interface Gift {
  readonly order: Order;
  readonly friend: string;
  /** What the order's schema has drawn. A replay with another value would submit another child. */
  readonly card: string | undefined;
}

export interface Sender {
  readonly tasks: ReturnType<typeof giftTasks>;
  readonly version: number;
  readonly order: Order;
  readonly card: string | undefined;
  readonly providers: ProviderClient;
  readonly ctx: TaskContext<undefined>;
}

/** Waits for the outcomes of a round, unless they are known already. */
type Collect = () => Promise<Receipt[]>;

export function giftTasks(connect: Connect, customer: Customer) {
  const run = ({ order, friend }: Gift, ctx: TaskContext<undefined>) =>
    ctx.step("send", () => connect(order, ctx).gift(ctx.stepKey("send"), friend));
  return {
    finalGift: defineTask({ name: "finalGift", run }),
    gift: defineTask({
      name: "gift",
      run,
      ...undoRetryOf(customer, 1),
      undo: ({ order }, ctx, { keyOf }) =>
        ctx.step("refund", () => connect(order, ctx).refund(ctx.stepKey("refund"), keyOf("send"))),
    }),
  };
}

/** Plays the rounds before the order's sleep, and returns a function that plays the rest. */
export async function beginGifts(
  sender: Sender,
  first?: Played,
): Promise<() => Promise<PackingList>> {
  const early = await sendGifts(sender, "beforeSleep");
  early.known.push(...(first?.known ?? []));
  early.pending.push(...(first?.pending ?? []));
  const now = String(early.known.flatMap(({ sent }) => sent ?? []).toSorted());
  const noted = sender.order.customer.gifts?.areNoted
    ? { first: await sender.ctx.step("note", () => now), now }
    : undefined;
  return async () => {
    const late = await sendGifts(sender, "afterSleep");
    const receipts = [...early.known, ...late.known];
    for (const collect of [...early.pending, ...late.pending]) receipts.push(...(await collect()));
    return { receipts, noted };
  };
}

interface Played {
  /** The outcomes that the order has waited for. */
  readonly known: Receipt[];
  readonly pending: Collect[];
}

export async function sendGifts(sender: Sender, when: Round["when"]): Promise<Played> {
  const { rounds = [], areParallel } = sender.order.customer.gifts ?? {};
  const known: Receipt[] = [];
  const pending: Collect[] = [];
  const play = async (round: Round) => {
    const { ctx } = sender;
    if (round.isInStep)
      known.push(...(await ctx.step(round.name, async () => (await submit(sender, round))())));
    else if (round.way === "submit") pending.push(await submit(sender, round));
    else known.push(...(await (await submit(sender, round))()));
  };
  const due = rounds.filter((round) => round.when === when);
  if (areParallel) await Promise.all(due.map(play));
  else for (const round of due) await play(round);
  return { known, pending };
}

async function submit(sender: Sender, round: Round): Promise<Collect> {
  const { ctx, order, card, tasks, providers } = sender;
  const { name, way, friends, isTolerant } = round;
  const task = has(order.customer, "childUndo") ? tasks.gift : tasks.finalGift;
  const options = optionsOf(sender);
  const owner = ctx.stepKey(name);
  for (const friend of friends) providers.wish(owner + friend, friend, owner);
  const gifts = friends.map((friend) => ({ order, friend, card }));
  const [gift = { order, friend: "", card }] = gifts;

  const failed = (friend: string, { message }: { message: string }): Receipt => {
    if (!isTolerant) throw new Error(`no gift for ${friend}: ${message}`);
    return { friend, owner, bounced: /bounced (\S+)/.exec(message)?.[1] };
  };
  const receiptOf = async (result: Promise<string>): Promise<Receipt[]> => {
    try {
      return [{ friend: gift.friend, owner, sent: await result }];
    } catch (error) {
      // A release's bundle has its own copy of the error's class.
      if (Object(error).code !== "task_failed" || !isTolerant) throw error;
      return [failed(gift.friend, Object(error))];
    }
  };
  if (way === "run") return () => receiptOf(ctx.skein.run(task, gift, options));
  if (way === "submit") {
    const child = await ctx.skein.submit(task, gift, options);
    return () => receiptOf(child.result());
  }
  const job = await ctx.skein.map(task, gifts, options);
  return async () => {
    const outcomes: Outcome<string>[] = [];
    for await (const outcome of job.outcomes()) outcomes.push(outcome);
    return outcomes.map((outcome) => {
      const friend = friends[outcome.task] ?? "";
      if (outcome.state !== "succeeded") return failed(friend, outcome.error);
      return { friend, owner, sent: outcome.value };
    });
  };
}

/** The label tells the staff which order a child belongs to. */
function optionsOf({ order, version }: Sender) {
  const labels = { placed: new Date(order.placedAt).toISOString() };
  if (version === 1 || !has(order.customer, "changedOptions")) return { labels };
  return { labels, timeouts: { run: "20s" }, retry: { attempts: 2 }, priority: 3 } as const;
}
