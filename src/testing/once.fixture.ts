// Tasks whose `once` steps meet the run timeout, for once.test.ts.

import { setTimeout as pause } from "node:timers/promises";
import { defineTask } from "../sdk/index.ts";

/** Returns the attempts in which its steps have run. */
export function transferTask(name: string, perSlot?: number) {
  return defineTask({
    name,
    perSlot,
    retry: { attempts: 5, backoff: "1ms" },
    timeouts: { run: "1s" },
    async run(then: "returns" | "continues", ctx) {
      const wire = async ({ signal }: { signal: AbortSignal }) => {
        await pause(2_000, null, { signal });
        return ctx.step("receipt", () => ctx.attempt);
      };
      const wired = await ctx.step("wire", wire, { once: true, timeout: "1m" });
      const next = then === "returns" ? ctx.attempt : await ctx.step("next", () => ctx.attempt);
      return { wired, next };
    },
  });
}

export const alone = transferTask("alone", 1);
export const shared = transferTask("shared", 4);

export const spin = defineTask({
  name: "spin",
  perSlot: 1,
  retry: { attempts: 1 },
  timeouts: { run: "1s" },
  run(_: null, ctx) {
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600_000);
    return ctx.step("wire", block, { once: true, timeout: "1s" });
  },
});
