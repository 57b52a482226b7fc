// Values cross between the programs of the previous release, for which a date is a string, and today's (Y9).

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { defineTask } from "../../src/sdk/index.ts";
import { createWorker } from "../../src/worker/hosted/index.ts";
import { startHosted } from "../values/hosted.ts";
import { installRelease, previousRelease } from "./releases.ts";

const epoch = new Date(0);
const text = epoch.toJSON();
const installed = installRelease(previousRelease);
const cluster = await startHosted([defineTask({ name: "echo", run: (input: unknown) => input })]);
const { url, token } = cluster;
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  installed[Symbol.dispose]();
});

/** Runs the body of a function in the previous release, and returns its value as JSON. */
async function inOldProgram(body: string): Promise<unknown> {
  const program = `
    import { createWorker, defineTask } from "skein/worker";
    import { createProducer } from "skein/producer";
    const [access, epoch] = [${JSON.stringify({ url, token })}, new Date(0)];
    const jobs = createProducer(access);
    console.log(JSON.stringify(await (async () => { ${body} })()));
    process.exit();`;
  const argv = ["--no-warnings", "--input-type=module", "--eval", program];
  const { stdout } = await promisify(execFile)(process.execPath, argv, { cwd: installed.project });
  return JSON.parse(stdout.trimEnd().split("\n").at(-1) ?? "");
}

test(`a worker of ${previousRelease} reads a date as a string, and the other types as they were sent`, async () => {
  const declared = defineTask({ name: "kinds", run: (input: unknown) => input });
  await using unstarted = createWorker({ app: "kinds", url, token }).handle(declared);
  const { jobs } = unstarted;
  const value = [epoch, new Set([1]), 5n, Buffer.of(1), 2 ** 60];
  await jobs.enqueue("kinds", value, { id: "new" });
  await jobs.job("kinds", "new").send("more", value);
  const seen = await inOldProgram(`
    const run = async (input, ctx) =>
      [input, await ctx.waitFor("more", { timeout: "1h" })].map((all) => all.map((one) => one.constructor.name));
    await createWorker({ app: "kinds", ...access }).handle(defineTask({ name: "kinds", run })).start();
    return jobs.job("kinds", "new").result();`);
  const kinds = ["String", "Set", "BigInt", "Buffer", "Number"];
  expect(seen).toEqual([kinds, kinds]);
});

test(`a producer of ${previousRelease} may repeat today's call, and reads its result as plain JSON`, async () => {
  const { jobs } = cluster.worker;
  await jobs.enqueue("echo", { at: epoch }, { id: "date" });
  await jobs.enqueue("echo", [epoch, new Map([[1n, 2]])], { id: "map" });
  const seen = await inOldProgram(`
    const { created } = await jobs.enqueue("echo", { at: epoch }, { id: "date" });
    const [date, map] = await jobs.job("echo", "map").result();
    return [created, typeof date, map];`);
  expect(seen).toEqual([false, "string", [["1", 2]]]);
});

test(`a workflow that ${previousRelease} has begun keeps its recorded strings, and gets dates from then on`, async () => {
  await inOldProgram(`
    const { promise, resolve } = Promise.withResolvers();
    const run = async (_, ctx) => {
      await ctx.step("old", () => epoch);
      resolve();
      await ctx.waitFor("go", { timeout: "1h" });
    };
    const worker = createWorker({ app: "shop", ...access }).handle(defineTask({ name: "remind", run }));
    await worker.start();
    await jobs.enqueue("remind", epoch, { id: "7" });
    await jobs.job("remind", "7").send("seen", epoch);
    await promise;
    await worker.close({ grace: "100ms" });
    return null;`);
  const remind = defineTask({
    name: "remind",
    run: async (input: Date, ctx) => [
      input,
      await ctx.step("old", () => epoch),
      await ctx.waitFor("go", { timeout: "1h" }),
      await ctx.step("new", () => epoch),
    ],
  });
  await using worker = createWorker({ app: "shop", url, token }).handle(remind);
  await worker.start();
  const job = worker.jobs.job("remind", "7");
  expect(await worker.jobs.enqueue("remind", epoch, { id: "7" })).toMatchObject({ created: false });
  expect(await job.send("seen", epoch)).toBe("duplicate");
  await job.send("go", epoch);
  expect(await job.result()).toStrictEqual([text, text, epoch, epoch]);
});
