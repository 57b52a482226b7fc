import { expect, it, onTestFinished } from "vitest";
import { FakeMaster } from "../../client/fake-master.fixture.ts";
import { connect, defineCommand, type Task } from "../index.ts";

const echo: Task<unknown, unknown> = defineCommand({ name: "echo", argv: ["cat"] });
const never = new Promise(() => {});
const patient = { timeout: 30_000 };

async function connected() {
  const master = await new FakeMaster().start();
  onTestFinished(() => master[Symbol.asyncDispose]());
  const skein = await connect({ url: master.url, token: "secret" });
  onTestFinished(() => skein.close());
  return { master, skein, lines: () => [...master.jobs.values()].at(-1)?.lines };
}

it("a map sends the inputs before a pending promise at once, and keeps their order", async () => {
  const { skein, lines } = await connected();
  const slow = Promise.withResolvers<number>();
  const mapped = skein.map(echo, [0, slow.promise, Promise.resolve(2), 3]);
  await expect.poll(lines, patient).toEqual(["0"]);
  slow.resolve(1);
  expect(await (await mapped).results()).toEqual([0, 1, 2, 3]);
});

it("a rejected promise cancels the job without waiting for its turn", async () => {
  const { master, skein, lines } = await connected();
  const last = Promise.withResolvers<number>();
  const mapped = skein.map(echo, [Promise.resolve(0), never, last.promise]);
  await expect.poll(lines, patient).toEqual(["0"]);
  last.reject(new Error("no such file"));
  await expect(mapped).rejects.toThrow("no such file");
  expect(master.paths().join()).toContain("/cancel");
});

// Vitest fails the run if a rejection is unhandled.
it("no rejection is unhandled, however early the map ends", async () => {
  const { master, skein } = await connected();
  const inputs = () => [never, ...["one", "two"].map((text) => Promise.reject(new Error(text)))];
  await expect(skein.map(echo, inputs())).rejects.toThrow("one");
  await expect(skein.map(echo, new Set(inputs()))).rejects.toThrow("one");
  await expect(skein.map(echo, [/bad/, ...inputs()])).rejects.toThrow("it is a RegExp");
  await expect(skein.map(echo, inputs(), { signal: AbortSignal.abort() })).rejects.toThrow("abort");
  expect(master.jobs.size).toBe(0);
});

it("a generator of promises is read one at a time, and closed after a rejection", async () => {
  const { skein } = await connected();
  const seen: unknown[] = [];
  function* endless() {
    try {
      for (;;)
        yield seen.push("next") < 3 ? Promise.resolve(1) : Promise.reject(new Error("third"));
    } finally {
      seen.push("closed");
    }
  }
  await expect(skein.map(echo, endless())).rejects.toThrow("third");
  expect(seen).toEqual(["next", "next", "next", "closed"]);
});
