/** The jobs of the soak. A job's number says what it does, and the divisors are primes, so that all mixtures occur. */
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type Task, type TaskContext } from "skein";
import { names, pick, type Input } from "../../../bench/lib/application.ts";

export const every = {
  shared: 3,
  awaited: 7,
  printing: 11,
  /** Its attempts are in the ledger, and all its outcomes are read. */
  traced: 47,
  delayed: 53,
  failing: 101,
  /** Its first attempt fails. */
  flaky: 103,
} as const;

export const is = (trait: keyof typeof every, n: number): boolean => n % every[trait] === 0;

export const errorOf = (n: number): string => `order ${n} cannot be sent`;

async function run(input: Input, ctx: TaskContext): Promise<number> {
  const { n } = input;
  if (is("traced", n)) {
    const line = `start ${ctx.job}/${ctx.task} ${ctx.attempt} ${ctx.worker} ${Date.now()}\n`;
    appendFileSync(process.env["TEST_LEDGER"] ?? "", line);
  }
  if (is("shared", n)) await sleep(20);
  if (is("printing", n)) console.log(`sent message ${n} to ${input.to}`);
  if (is("failing", n)) throw new RangeError(errorOf(n));
  if (is("flaky", n) && ctx.attempt === 1) throw new Error("the mail server is busy");
  return n;
}

/** An attempt that is alone in a killed slot is charged, so every job has some to spare. */
const retry = { attempts: 5, backoff: "50ms", finalErrors: ["RangeError"] } as const;

export const ordinary = names.map((name) => defineTask({ name, retry, run }));
export const shared = names.map((name) =>
  defineTask({ name: `shared-${name}`, perSlot: 200, retry, run }),
);

export function taskOf(n: number): Task<Input, number> {
  return pick(is("shared", n) ? shared : ordinary, n);
}
