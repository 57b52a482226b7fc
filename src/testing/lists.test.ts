// The calls that take a list refuse anything else, such as the promise that a forgotten `await` leaves.

import { describe, expect, test } from "vitest";
import { FakeMaster } from "../client/fake-master.fixture.ts";
import { namedCalls } from "../client/named/named-calls.ts";
import { createProducer } from "../producer/index.ts";
import { connect, defineCommand, defineTask } from "../sdk/index.ts";
import { namedCallsOver } from "../worker/slots/calls/named-proxies.ts";
import { runTask } from "./index.ts";

const job = { task: "mail" };
const echo = defineCommand({ name: "echo", argv: ["echo"] });
const mail = defineTask({ name: "mail", run: () => 1 });
const refusal = "must be an array";

async function* streamed() {
  yield job;
}

describe.each([
  ["a promise", Promise.resolve([job])],
  ["a single job", job],
  ["a number", 3],
  ["a string", "ab"],
])("%s", (_, value) => {
  const list = value as never;

  test("is refused by enqueueMany, map and after", async () => {
    await using master = await new FakeMaster().start();
    await using skein = await connect({ url: master.url, token: "secret" });
    await expect(createProducer({ skein }).enqueueMany(list)).rejects.toThrow(refusal);
    await expect(namedCallsOver(async () => skein[namedCalls]).enqueueMany(list)).rejects.toThrow(
      refusal,
    );
    await expect(skein.map(echo, list)).rejects.toThrow(refusal);
    await expect(skein.submit(echo, "a", { after: list })).rejects.toThrow(refusal);
  });

  test("is refused by invokeAll", async () => {
    const all = defineTask({ name: "all", run: (_input, ctx) => ctx.invokeAll("a", mail, list) });
    await expect(runTask(all, null)).rejects.toThrow(refusal);
  });
});

test("enqueueMany refuses an async iterator", async () => {
  const jobs = streamed() as never;
  const all = defineTask({
    name: "all",
    run: (_input, ctx) => createProducer({ skein: ctx.skein }).enqueueMany(jobs),
  });
  await expect(runTask(all, null)).rejects.toThrow(refusal);
});

test("as in a cluster, invokeAll gives a job with an ordered key only one input", async () => {
  const put = defineTask({ name: "put", concurrency: { key: "a", hold: true }, run: () => 1 });
  const run = (inputs: unknown[], options = {}) =>
    runTask(
      defineTask({ name: "all", run: (_, ctx) => ctx.invokeAll("a", put, inputs, options) }),
      null,
    );
  const wide = { key: "a", limit: 5 };
  await expect(run([1, 2])).rejects.toThrow("only one input");
  await expect(run([1], { concurrency: wide })).rejects.toThrow("defined with an ordered key");
  expect((await run([1])).result).toEqual([1]);
  expect((await run([1, 2], { concurrency: { hold: false } })).result).toEqual([1, 1]);
});
