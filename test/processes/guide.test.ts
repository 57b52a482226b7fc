// The guide's programs compile, and they behave on a cluster as the guide describes.

import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { programsIn, projectOf } from "../tools/document-programs.ts";
import { ProcessCluster } from "./process-cluster.ts";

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
    import { createWorker } from "skein/worker";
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
    }`;
  await using project = await projectOf(new Map([["events.ts", program]]));
  expect(await project.compile()).toBe("");
});
