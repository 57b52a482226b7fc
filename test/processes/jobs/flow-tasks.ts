/** The app of the soak of flows. A job's number says what it does, and its tasks note all that they see and do. */
import { randomBytes, randomUUID } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type JobHookEvent, type TaskContext } from "skein";
import { createProducer } from "skein/producer";
import { note } from "../../../bench/lib/task-notes.ts";

/** A number has a trait if it leaves this remainder. No job is both `failing` and declined. */
const traits = {
  /** It is a job without steps. All others are flows. */
  plain: [2, 0],
  /** Its event comes at about the time at which its wait ends. */
  racing: [3, 0],
  /** The value of its first step is a blob. */
  large: [3, 1],
  failing: [5, 0],
  /** Its own step fails for good, until its caller has approved it and retries the job. */
  declined: [5, 1],
  /** The same, but it is a step of its child. */
  childDeclined: [5, 2],
  /** It gets no event. */
  unpaid: [7, 0],
  /** It runs in exclusive slots. */
  alone: [7, 1],
  /** It runs only in hosts. Without this, placement would give them hardly any job. */
  hosted: [4, 1],
} as const;

export const is = (trait: keyof typeof traits, n: number): boolean =>
  n % traits[trait][0] === traits[trait][1];

export const taskOf = (n: number): string =>
  is("plain", n) ? "mail" : is("alone", n) ? "order-alone" : "order";

/** The file whose existence ends the refusals of a declined job. `notes` is the file of the ledger. */
export const approvalOf = (notes: string, n: number): string => `${notes}.approved-${n}`;

export const hostLabels = { kind: "host" };

export const [napMs, patienceMs] = [500, 700];

/** An attempt that is alone in a killed slot is charged, so every job has some to spare. */
const retry = { attempts: 5, backoff: "50ms", finalErrors: ["RangeError"] } as const;
/** The longer outages outlast it. */
const timeouts = { run: "30s" } as const;
const policy = { retry, timeouts, perSlot: 200 };
const notes = process.env["TEST_NOTES"] ?? "";

const say = (
  what: string,
  n: number | undefined,
  ctx: TaskContext,
  value?: string | number | null,
) => note(what, n, ctx.job, ctx.attempt, value);

/** A step whose effect must happen once. The note names its key, its slot and its worker. */
function effect<T = void>(ctx: TaskContext, n: number, name: string, then?: () => T) {
  return ctx.step(name, async () => {
    note("effect", n, ctx.job, ctx.attempt, name, ctx.stepKey(name), process.pid, process.ppid);
    // The faults need something to hit.
    await sleep(50);
    return then?.();
  });
}

function failIfMeant(n: number): void {
  if (is("failing", n)) throw new RangeError(`order ${n} was declined`);
}

function checkApproval(n: number, ctx: TaskContext): void {
  if (existsSync(approvalOf(notes, n))) return;
  say("refused", n, ctx, ctx.job);
  throw new RangeError("it is not approved");
}

function failOnce(n: number): void {
  const file = `${notes}.flaked-${n}`;
  if (existsSync(file)) return;
  writeFileSync(file, "");
  throw new Error("the carrier is busy");
}

const mail = defineTask({
  name: "mail",
  retry,
  run: async (n: number, ctx) => {
    say("start", n, ctx);
    await sleep(20);
    failIfMeant(n);
    return n;
  },
});

const receipt = defineTask({
  name: "receipt",
  ...policy,
  run: (n: number, ctx) =>
    effect(ctx, n, "receipt", () => ctx.job).then((job) => say("receipted", n, ctx, job)),
});

const invoice = defineTask({
  name: "invoice",
  ...policy,
  run: async (n: number, ctx) => {
    say("start", n, ctx);
    await effect(ctx, n, "number");
    if (is("childDeclined", n)) await ctx.step("approve", () => checkApproval(n, ctx));
    await effect(ctx, n, "print");
    return `${n} ${ctx.job}`;
  },
});

async function runOrder(n: number, ctx: TaskContext): Promise<number> {
  say("start", n, ctx);
  const reserved = await effect(ctx, n, "reserve", () => {
    const padding = randomBytes(is("large", n) ? 40_000 : 0).toString("hex");
    return { token: randomUUID(), at: Date.now(), padding };
  });
  say("reserved", n, ctx, reserved?.token);
  await ctx.sleep("nap", napMs);
  if (Date.now() < (reserved?.at ?? 0) + napMs) say("early", n, ctx);
  // An order whose event is sure to come never ends if its wake-up is lost.
  const timeout = is("racing", n) || is("unpaid", n) ? patienceMs : "1d";
  const paying = ctx.waitFor<number>("paid", { timeout });
  // This stands for a query, which the task makes while its wait is open.
  await ctx.unrecorded(() => sleep(20));
  await effect(ctx, n, "remind");
  say("paid", n, ctx, await paying);
  const [quote, deadline] = [effect(ctx, n, "quote"), ctx.sleep("deadline", 60)];
  const winner = await Promise.race([quote.then(() => "quoted"), deadline.then(() => "guessed")]);
  await effect(ctx, n, winner);
  await Promise.all([quote, deadline]);
  await ctx.step("carrier", () => failOnce(n));
  say("invoiced", n, ctx, await ctx.invoke("invoice", invoice, n));
  if (is("declined", n)) await ctx.step("approve", () => checkApproval(n, ctx));
  await effect(ctx, n, "ship", () =>
    createProducer({ skein: ctx.skein }).enqueue("receipt", n, { id: ctx.stepKey("ship") }),
  );
  failIfMeant(n);
  return n;
}

const order = defineTask({ name: "order", ...policy, run: runOrder });
const orderAlone = defineTask({
  name: "order-alone",
  retry,
  timeouts,
  run: (n: number, ctx) => runOrder(n, ctx),
});

const refund = defineTask({
  name: "refund",
  ...policy,
  run: async ({ job }: JobHookEvent<number>, ctx) => {
    say("start", job.input, ctx);
    await sleep(50);
    say("refunded", job.input, ctx, `${job.id} ${ctx.job}`);
  },
});

export const tasks = [mail, receipt, invoice, order, orderAlone, refund];
