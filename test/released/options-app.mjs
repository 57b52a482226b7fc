// One task for each option that 0.9.0 lacks. Each call of a function adds a line to the file `ledger` of its input.
import { appendFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { defineTask } from "skein";

function fail(ledger) {
  appendFileSync(ledger, `${Date.now()}\n`);
  throw new Error("the provider is down");
}

async function awaitAbort(ledger, signal) {
  await pause(3_000, undefined, { signal }).catch(() => {});
  appendFileSync(ledger, signal?.aborted ? "aborted\n" : "finished\n");
}

export const plain = defineTask({ name: "plain", run: ({ ledger }) => fail(ledger) });

export const retried = defineTask({
  name: "retried",
  run: ({ ledger }, ctx) =>
    ctx.step("call", () => fail(ledger), { retry: { attempts: 3, backoff: 1 } }),
});

export const timed = defineTask({
  name: "timed",
  run: ({ ledger }, ctx) =>
    ctx.step("call", (step) => awaitAbort(ledger, step?.signal), { timeout: "50ms" }),
});

export const once = defineTask({
  name: "once",
  retry: { attempts: 3, backoff: 1 },
  run: ({ ledger }, ctx) => ctx.step("call", () => fail(ledger), { once: true }),
});

export const listed = defineTask({
  name: "listed",
  retry: { attempts: 2, backoff: ["2s"] },
  run: ({ ledger }) => fail(ledger),
});

export const tenanted = defineTask({
  name: "tenanted",
  tenant: { from: "team" },
  run: ({ ledger }) => fail(ledger),
});

export const keyed = defineTask({
  name: "keyed",
  concurrency: { key: { from: "account", prefix: "account:" }, hold: true },
  run: ({ ledger }) => fail(ledger),
});
