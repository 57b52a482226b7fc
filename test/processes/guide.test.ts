// The guide's programs compile, and they behave on a cluster as the guide describes.

import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { failOnArgumentWarnings } from "../tools/argument-warnings.ts";
import { programsIn, projectOf } from "../tools/document-programs.ts";
import { ProcessCluster } from "./process-cluster.ts";

failOnArgumentWarnings();

test("the programs in the guide compile and run as they stand there", async () => {
  const guide = new URL("../../docs/scripts.md", import.meta.url);
  await using project = await projectOf(programsIn(await readFile(guide, "utf8")));
  expect(await project.compile()).toBe("");
  await using cluster = await ProcessCluster.start({ workers: 1, cpus: 2 });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  expect(await project.run("duplicates.ts", env)).toBe("8 files, 8 unique\n");
  expect(await project.run("follow.ts", env)).toBe("0 Gans\n1 swan\n");
  expect(await project.run("retry.ts", env)).toBe("failed 1\n3 true\n");
  expect(await project.run("files.ts", env)).toMatch(/^0 \d+\n$/);
  expect(await project.run("tasks.test.ts", {})).toMatch(/^[#ℹ] pass 1$/m);
  expect(await project.run("count.test.ts", {})).toBe("");
});

test("once a program declares its events, a misspelled one does not compile", async () => {
  const program = `import type { TaskContext } from "skein";
    import { createProducer } from "skein/producer";
    import { createWorker, defineTask, typeOnly } from "skein/worker";
    declare global { interface SkeinTypes { events: "paid" | \`approved:\${number}\` } }
    declare const ctx: TaskContext;
    await ctx.waitFor<number>("paid", { timeout: "1d" });
    // @ts-expect-error
    await ctx.waitFor<number>("payed", { timeout: "1d" });
    // @ts-expect-error
    await ctx.stopWaiting("payed");
    for (const jobs of [createProducer(), createWorker({ app: "shop" }).jobs]) {
      await jobs.job("order", "7").send("approved:2");
      // @ts-expect-error
      await jobs.job("order", "7").send("payed");
    }
    const own = defineTask({ name: "own", events: typeOnly<{ paid: 1; left: 2 }>(), run: () => 1 });
    const other = defineTask({ name: "global", run: () => 1 });
    const { jobs } = createWorker({ app: "shop" }).handle(own).handle(other);
    await jobs.job("own", "7").send("left", 2);
    await jobs.job("global", "7").send("paid");
    // @ts-expect-error
    await jobs.job("global", "7").send("left");`;
  await using project = await projectOf(new Map([["events.ts", program]]));
  expect(await project.compile()).toBe("");
});

test("the compiler's error for a misspelled task or event lists the valid names", async () => {
  const tasks = `import { defineTask, typeOnly } from "skein";
    const events = typeOnly<{ paid: number; shipped: true }>();
    export const mail = defineTask({ name: "mail", run: (to: string) => to });
    export const order = defineTask({ name: "order", events, run: (id: number, ctx) => {
      void ctx.waitFor("payed", { timeout: "1d" });
    } });`;
  const main = `import { createProducer } from "skein/producer";
    import { createWorker } from "skein/worker";
    import * as app from "./tasks.ts";
    const jobs = createProducer<typeof app>();
    void jobs.enqueue("ordr", 7);
    void jobs.enqueueMany([{ task: "ordr", input: 7 }]);
    createWorker({ app: "shop" }).handle(app.mail).handle(app.order).jobs.job("ordr", "7");
    void jobs.job("order", "7").send("payed", 1);
    void jobs.job("mail", "7").send("paid", 1);`;
  await using project = await projectOf(
    new Map(Object.entries({ "tasks.ts": tasks, "main.ts": main })),
  );
  const mistakes = (await project.compile()).matchAll(
    /'"(\w+)"' is not assignable to .*?type '(.*?)'/g,
  );
  expect([...mistakes].map(([, given, valid]) => [given, valid])).toEqual([
    ["ordr", '"mail" | "order"'],
    ["ordr", '"mail" | "order"'],
    ["ordr", '"mail" | "order"'],
    ["payed", '"paid" | "shipped"'],
    ["paid", '"paid is declared by another task, but not by this one"'],
    ["payed", '"paid" | "shipped"'],
  ]);
});
