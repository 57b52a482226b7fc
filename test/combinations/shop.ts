// The application, written as docs/steps.md recommends. An order holds a seat, takes its payments, has a model write
// a ticket, and ships that.

import { defineTask } from "../../src/sdk/define-task.ts";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import type { UndoneTask } from "../../src/sdk/undone-task.ts";
import { payFees } from "./batches.ts";
import { concurrencyOf, has, orderOf, readsBegun, undoRetryOf } from "./customers.ts";
import type { Customer, Order } from "./customers.ts";
import { screenForFraud } from "./fraud-check.ts";
import { beginGifts, giftTasks, sendGifts, type Sender } from "./gifts.ts";
import { payoutsOf, type Payouts } from "./payouts.ts";
import { postsOf, type Posts } from "./posts.ts";
import { noDeposit, type Caller, type Connect, type Providers } from "./providers.ts";
import { auctionOf, type Auction } from "./races.ts";
import { drawingOf, schemaOf, textOf } from "./schemas.ts";

type Context = TaskContext<undefined>;

interface Shop extends ReturnType<typeof childTasks> {
  readonly version: number;
  readonly connect: Connect;
  readonly gifts: Sender["tasks"];
  readonly posts: Posts;
  readonly auction: Auction | undefined;
  readonly payouts: Payouts | undefined;
}

export function shopTasks(caller: Caller, providers: Providers, given: Customer): object[] {
  const { drawing } = given;
  const connect: Connect = (order, { job, name }, input) =>
    providers.clientFor({ caller, order, job, task: name, input });
  const children = childTasks(connect, given);
  const gifts = giftTasks(connect, given);
  const posts = postsOf(connect, caller.version, given);
  const auction = given.race && auctionOf(connect, given.race);
  const payouts = given.payout && payoutsOf(connect, given.payout);
  const shop = { ...children, gifts, posts, auction, payouts, connect, version: caller.version };
  const changes = {
    ...(caller.version > 1 && { added: addedSteps(given) }),
    ...(drawing && drawingOf(drawing).mayOnlyWarn && { inputs: ["input.drawn"] }),
  };
  const order = {
    // The cast selects the overload without a schema, so that `run` gets a `Customer` in both cases.
    ...((drawing && { input: schemaOf(drawing) }) as object | undefined),
    ...keysOf(given),
    timeouts: { run: "3s" },
    ...(!given.isOnOldBuild && Object.keys(changes).length > 0 && { changes }),
    run: (customer: Customer, ctx: Context) => book(shop, customer, ctx),
  } as const;
  const tasks = [
    ...Object.values(children),
    ...Object.values(gifts),
    ...(has(given, "once") ? Object.values(posts.tasks) : []),
    ...(payouts ? [payouts.task] : []),
    defineTask({ ...order, name: "finalOrder" }),
    defineTask({
      ...order,
      name: "order",
      ...undoRetryOf(given),
      undo: (customer, ctx, undone) => unbook(shop, customer, ctx, undone),
    }),
  ];
  if (readsBegun(given))
    for (const task of tasks) Reflect.deleteProperty(task, Symbol.for("skein.current"));
  return auction ? [...tasks, auction.task] : tasks;
}

/** The steps that version 2 inserts into the undo, which may be under way during the deploy. */
function addedSteps(customer: Customer): string[] {
  return ["refund:prepay", ...(has(customer, "addedOnce") ? ["apologize"] : [])];
}

/** Only these customers have an `account`, so the type of the input does not allow it as a key. */
function keysOf(customer: Customer): object | undefined {
  if (!has(customer, "inputKeys")) return undefined;
  const key = { from: "account", prefix: "account:" };
  return { tenant: { from: "name" }, ...concurrencyOf(customer, key) };
}

function childTasks(connect: Connect, customer: Customer) {
  const run = (order: Order, ctx: Context) =>
    ctx.step("charge", () => connect(order, ctx).charge(ctx.stepKey("charge")));
  return {
    finalCharge: defineTask({ name: "finalCharge", run }),
    charge: defineTask({
      name: "charge",
      run,
      ...undoRetryOf(customer, 1),
      undo: (order, ctx, { keyOf }) =>
        ctx.step("refund", () =>
          connect(order, ctx).refund(ctx.stepKey("refund"), keyOf("charge")),
        ),
    }),
    receipt: defineTask({
      name: "receipt",
      run: (order: Order, ctx) => connect(order, ctx).mail(ctx.stepKey("mail")),
    }),
  };
}

/**
 * Version 1 charges after the sleep, and version 2 before it. The step "terms" lets version 2 continue an order of
 * version 1. As usual, the older code cannot continue the work of the newer.
 */
async function book(shop: Shop, { drawn, ...customer }: Customer, ctx: Context): Promise<string> {
  const order = orderOf(customer, ctx.labels);
  const input = customer.drawing && { of: ctx.stepKey("input"), drawn: textOf(drawn) };
  const providers = shop.connect(order, ctx, input);
  const card =
    customer.drawing && drawingOf(customer.drawing).mayOnlyWarn ? undefined : input?.drawn;
  const sender = { tasks: shop.gifts, version: shop.version, order, card, providers, ctx };
  const step = stepsFor(customer, ctx);
  const hasSteps = has(customer, "steps");
  const pay = (name: string) =>
    has(customer, "children")
      ? ctx.invoke(name, has(customer, "undo") ? shop.charge : shop.finalCharge, order)
      : step(name, (key) => providers.charge(key));

  const isEarly = customer.gifts?.rounds[0]?.when === "beforeSteps";
  // A wish precedes the submit that records the input, so it does not report one.
  const firstGifts = isEarly
    ? await sendGifts({ ...sender, providers: shop.connect(order, ctx) }, "beforeSteps")
    : undefined;
  const terms = hasSteps ? await ctx.step("terms", () => shop.version) : 1;
  const isPrepaid = shop.version > 1 && terms > 1;
  const payments: string[] = [];
  await step("hold", (key) => providers.hold(key));
  if (shop.payouts) await shop.payouts.pay(order, ctx);
  const bid = shop.auction && (await shop.auction.enter(order, ctx));
  if (customer.batch) await payFees(customer.batch, providers, ctx);
  if (customer.screening) await screenForFraud(customer, customer.screening, providers, ctx);
  if (customer.posting?.when === "afterHold") await shop.posts.announce(order, ctx);
  if (isPrepaid) payments.push(await pay("prepay"));
  if (has(customer, "events")) {
    const deposit = await ctx.waitFor<string>("deposit", { timeout: "7s" });
    if (!deposit) throw Object.assign(new Error(noDeposit), { final: true });
    payments.push(deposit);
  }
  const finishGifts = customer.gifts && (await beginGifts(sender, firstGifts));
  if (hasSteps && customer.sleepMs > 0) await ctx.sleep("review", `${customer.sleepMs}ms`);
  if (!isPrepaid) payments.push(await pay("pay"));
  const list = finishGifts && (await finishGifts());
  if (customer.posting?.when === "afterPayment") await shop.posts.announce(order, ctx);
  if (!hasSteps) {
    // Without steps, nothing stops a function after an abort. So only its result depends on the model.
    await step("ship", (key) => providers.ship(key, payments, undefined, list));
    return providers.write(ctx.signal);
  }
  const ticket = await ctx.step("write", () => providers.write(ctx.signal));
  await step("ship", (key) => providers.ship(key, payments, ticket, list));
  if (has(customer, "children"))
    await ctx.skein.submit(shop.receipt, order, { queue: "mail", delay: "2s" });
  if (bid?.end) await bid.end;
  return ticket;
}

async function unbook(
  shop: Shop,
  { drawn, ...customer }: Customer,
  ctx: Context,
  undone: UndoneTask,
): Promise<void> {
  const { keyOf, values } = undone;
  const order = orderOf(customer, ctx.labels);
  const input = customer.drawing && { of: keyOf("input"), drawn: textOf(drawn) };
  const providers = shop.connect(order, ctx, input);
  if (customer.posting) await shop.posts.apologize(order, ctx, undone);
  const step = stepsFor(customer, ctx);
  await step("recall", (key) => providers.recall(key, keyOf("ship")));
  for (const name of shop.version > 1 ? ["deposit", "pay", "prepay"] : ["deposit", "pay"]) {
    const payment = name === "deposit" || has(customer, "children") ? values[name] : keyOf(name);
    if (typeof payment === "string")
      await step(`refund:${name}`, (key) => providers.refund(key, payment));
  }
  if (shop.payouts) await step("void", (key) => providers.voidPayouts(key, keyOf("payout")));
  await step("release", (key) => providers.release(key, keyOf("hold")));
}

/** A job without steps repeats all calls in each attempt, and relies on their idempotency keys. */
function stepsFor(customer: Customer, ctx: Context) {
  return (name: string, call: (key: string) => Promise<string>): Promise<string> => {
    const run = () => call(ctx.stepKey(name));
    return has(customer, "steps") ? ctx.step(name, run) : run();
  };
}
