// The guide's programs compile, and they behave on a cluster as the guide describes.

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { programsIn, projectOf } from "../tools/document-programs.ts";
import { ProcessCluster } from "./process-cluster.ts";

test("the programs in the guide compile and run as they stand there", async () => {
  const guide = new URL("../../docs/scripts.md", import.meta.url);
  const programs = programsIn(await readFile(guide, "utf8"));
  await using project = await projectOf(programs);
  expect(await project.compile()).toBe("");
  await using cluster = await ProcessCluster.start({ workers: 1, cpus: 2 });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  expect(await project.run("duplicates.ts", env)).toBe("8 files, 8 unique\n");
  const sha256 = createHash("sha256")
    .update(programs.get("tasks.ts") ?? "")
    .digest("hex");
  expect(await project.run("follow.ts", env)).toMatch(
    new RegExp(`^0 ${sha256}\n1 failed ENOENT.*missing\\.txt'\n$`),
  );
  expect(await project.run("retry.ts", env)).toBe("failed 1\n3 true\n");
  expect(await project.run("shrink.ts", env)).toMatch(/^0 \d+\n$/);
  expect(await project.run("identify.test.ts", {})).toMatch(/^[#ℹ] pass 1$/m);
  expect(await project.run("helper.test.ts", {})).toBe("");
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
