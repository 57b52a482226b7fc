// What asks for an ordered key runs one at a time and in the order of the calls, or is refused (F13).

import { expect, test } from "vitest";
import { defineTask } from "../../src/sdk/index.ts";
import { startHosted } from "./hosted.ts";

test("overrides, large inputs and children keep the order, and a cancelled holder has failed", async () => {
  const seen: string[] = [];
  const concurrency = { key: "account", hold: true };
  const paced = { concurrency: { key: "account", rate: "1000/1s" } };
  const put = defineTask({
    name: "put",
    concurrency,
    async run(text: string, ctx) {
      await ctx.step("read", () => seen.push(`+${text[0]}`));
      await ctx.step("write", () => seen.push(`-${text[0]}`));
    },
  });
  const texts = ["a".repeat(300_000), "b", "c"];
  const fan = defineTask({
    name: "fan",
    run: (_: null, ctx) =>
      Promise.all(texts.map((text, i) => ctx.invoke(`c${i}`, put, text, paced))),
  });
  const all = defineTask({ name: "all", run: (_: null, ctx) => ctx.invokeAll("all", put, texts) });
  let release: (() => void) | undefined;
  const deaf = defineTask({
    name: "deaf",
    concurrency,
    run: () => new Promise<void>((resolve) => (release = resolve)),
  });
  await using cluster = await startHosted([put, fan, all, deaf]);
  const { jobs } = cluster.worker;
  const run = async (task: string, input: unknown, options = {}) =>
    jobs.job(task, (await jobs.enqueue(task, input, options)).id).result();
  for (const act of [
    () => run("fan", null),
    () => run("fan", null, { concurrency }),
    () => Promise.all(texts.map((text) => run("put", text, paced))),
  ]) {
    await act();
    expect(seen.splice(0).join(" ")).toBe("+a -a +b -b +c -c");
  }
  await expect(run("all", null)).rejects.toThrow("only one input");
  const wide = { key: "other", limit: 5 };
  await expect(run("put", "d", { concurrency: wide })).rejects.toThrow(
    "defined with an ordered key",
  );

  const events: string[] = [];
  cluster.worker.on("succeeded", ({ id }) => id === "deaf" && events.push("succeeded"));
  cluster.worker.on("failed", ({ id, reason }) => id === "deaf" && events.push(reason));
  await jobs.enqueue("deaf", null, { id: "deaf" });
  await expect.poll(() => release, { timeout: 120_000 }).toBeDefined();
  await jobs.job("deaf", "deaf").cancel();
  // This job reaches the worker after the cancellation.
  await run("put", "d", { concurrency: { key: "other", hold: false } });
  release?.();
  await expect.poll(() => events, { timeout: 120_000 }).toEqual(["cancelled"]);
});
