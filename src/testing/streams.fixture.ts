// Tasks that emit and print, for streams.test.ts. It runs them as an app, from bundles and on a hosted worker.

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { setImmediate, setTimeout } from "node:timers/promises";
import type { SkeinError } from "../protocol/errors.ts";
// Every slot loads this file from source, and the whole SDK would dominate its start.
import { defineTask } from "../sdk/define-task.ts";

/** It continues only when the file exists, so that a reader must have got the first value while it runs. */
export const chat = defineTask({
  name: "chat",
  retry: { attempts: 3, backoff: 1 },
  async run(gate: string, ctx) {
    ctx.emit("outside");
    await ctx.step("live", async () => {
      ctx.emit("first");
      while (!existsSync(gate)) await setTimeout(5);
      ctx.emit({ second: null });
    });
    await ctx.step("flaky", () => {
      if (ctx.isLastAttempt) return;
      if (ctx.failures === 0) ctx.emit("wrong");
      throw new Error("flaky");
    });
    await ctx.waitFor("approved", { timeout: "1h" });
    await ctx.step("outer", async () => {
      await ctx.step("inner", () => ctx.emit("in"));
      ctx.emit("out");
    });
  },
});

export const prints = defineTask({
  name: "prints",
  async run(spawns: boolean, ctx) {
    const say = async (name: string) => {
      for (const n of [1, 2]) {
        ctx.log.info(`${name}${n}`);
        await setImmediate();
      }
    };
    ctx.log.info("before");
    await Promise.all([
      ctx.step("a", () => say("a")),
      ctx.step("b", async () => {
        await ctx.step("nested", () => say("nested"));
        if (spawns) spawnSync("echo", ["of a child"], { stdio: "inherit" });
        await say("b");
      }),
    ]);
    ctx.log.info("after");
  },
});

export const silent = defineTask({ name: "silent", run: (_: null, ctx) => ctx.step("a", () => 1) });

export const flood = defineTask({
  name: "flood",
  run({ count, size }: { count: number; size: number }, ctx) {
    const text = "x".repeat(size);
    for (let i = 0; i < count; i++) ctx.emit([i, text]);
  },
});

/** Its JSON has exactly 1 MiB, and the records of a log split its escapes and characters. */
export const largest = `${'"\n\u0000é🧵\\x'.repeat(55_188)}xx`;

export const pages = defineTask({
  name: "pages",
  retry: { attempts: 3, backoff: 1 },
  async run(count: number, ctx) {
    await ctx.step("€".repeat(255), () => {
      for (let i = 0; i < count; i++) [i, largest].forEach(ctx.emit);
    });
    await ctx.waitFor("replay", { timeout: 1 });
    await ctx.step("more", () => ["once", `${largest}x`].forEach(ctx.emit));
  },
});

export const refused = defineTask({
  name: "refused",
  run: (_: null, ctx) =>
    [undefined, { page: Promise.resolve() }, "é".repeat(2 ** 19), "é".repeat(2 ** 19 - 1)].map(
      (value) => {
        try {
          ctx.emit(value);
          return "sent";
        } catch (error) {
          const { code, message } = error as SkeinError; // it throws nothing else
          return `${code}: ${message}`;
        }
      },
    ),
});

export const parent = defineTask({
  name: "parent",
  async run(_: null, ctx) {
    const child = await ctx.skein.submit(flood, { count: 2, size: 0 }, { needs: { cpu: 4 } });
    for await (const item of child.stream()) if (item.kind === "value") ctx.emit(item.value);
  },
});

export const dies = defineTask({
  name: "dies",
  run(_input: null, ctx) {
    ctx.emit(largest);
    process.kill(process.pid, "SIGKILL");
  },
});
