// Bad input that needs no cluster, and the types of `jobs`.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterEach, describe, expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import { defineCommand } from "../../sdk/define-task.ts";
import { launcherMark } from "../../sdk/own-runtime.ts";
import { describeTask } from "./describe-task.ts";
import { GivenFinder } from "./given-finder.ts";
import { collectHostGarbage } from "./host-garbage.ts";
import { createWorker, defineTask, type HostedWorker, type HostedWorkerOptions } from "./index.ts";

const run = () => 1;
const send = defineTask({ name: "send", run: (to: string) => ({ to }) });
const invalid = (text: string) =>
  expect.objectContaining({ code: "invalid", message: expect.stringContaining(text) });

afterEach(() => void vi.unstubAllEnvs());

describe("createWorker", () => {
  test.each([
    [undefined, "option app"],
    [{ app: "my shop" }, "option app"],
    [{ app: "shop", version: "" }, "option version"],
    [{ app: "shop", concurrency: 5 }, "Unknown option concurrency"],
    [{ app: "shop", data: "" }, "not a path"],
    [{ app: "shop", reloadKey: true }, "option reloadKey"],
    [{ app: "shop", database: "postgres://127.0.0.1:1/shop?schema=qa" }, "no skein_schema"],
    [{ app: "shop", wrap: {} }, "wrap"],
    [{ app: "shop", url: ["http://127.0.0.1:1"] }, "option url"],
    [{ app: "shop", labels: { zone: 1 } }, "label zone"],
    [{ app: "shop", data: ".skein", url: "http://127.0.0.1:1" }, "both data and url"],
    [{ app: "shop", data: ".skein", token: "secret" }, "both data and token"],
  ])("rejects %j", (options, text) => {
    expect(() => createWorker(options as HostedWorkerOptions)).toThrow(invalid(text));
  });

  test("rejects data with SKEIN_URL, even if the variable is set only before the start", async () => {
    vi.stubEnv("SKEIN_URL", "");
    const worker = createWorker({ app: "shop", data: ".skein" });
    vi.stubEnv("SKEIN_URL", "http://127.0.0.1:1");
    expect(() => createWorker({ app: "shop", data: ".skein" })).toThrow(invalid("SKEIN_URL"));
    await expect(worker.start()).rejects.toEqual(invalid("SKEIN_URL"));
  });

  test.each([true, ".skein"])("with data: %s, jobs.sql says that it needs a database", (data) => {
    vi.stubEnv("SKEIN_URL", "");
    const { jobs } = createWorker({ app: "shop", data });
    expect(() => jobs.sql("send", "ada")).toThrow(invalid("needs a journal in PostgreSQL"));
  });

  test("needs an address only at the start, which a build never reaches", async () => {
    vi.stubEnv("SKEIN_URL", "");
    const worker = createWorker({ app: "shop" }).handle(send);
    await expect(worker.start()).rejects.toEqual(invalid("no address"));
    await expect(worker.jobs.enqueue("send", "ada")).rejects.toEqual(invalid("no address"));
  });
});

test("the token may come from SKEIN_TOKEN_FILE, which is read again after a refusal", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-token-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  vi.stubEnv("SKEIN_TOKEN", "").stubEnv("SKEIN_TOKEN_FILE", join(dir, "token"));
  const finder = new GivenFinder({ app: "shop", url: "http://127.0.0.1:1" });
  await expect(finder.find()).rejects.toThrow("SKEIN_TOKEN_FILE cannot be read");
  for (const token of ["first", "second"]) {
    writeFileSync(join(dir, "token"), `${token}\n`);
    expect(await finder.find()).toMatchObject({ token });
    finder.lost();
  }
  vi.stubEnv("SKEIN_TOKEN", "third");
  const second = new GivenFinder({ app: "shop", url: "http://127.0.0.1:1" });
  await expect(second.find()).rejects.toThrow("Both SKEIN_TOKEN and SKEIN_TOKEN_FILE are set.");
});

test("a worker keeps its cluster when the application changes the variables later", async () => {
  vi.stubEnv("SKEIN_URL", "http://127.0.0.1:1").stubEnv("SKEIN_TOKEN", "secret");
  const finder = new GivenFinder({ app: "shop" });
  const first = await finder.find();
  vi.stubEnv("SKEIN_URL", "http://127.0.0.1:2").stubEnv("SKEIN_TOKEN", "");
  finder.lost();
  expect(await finder.find()).toEqual(first);
});

describe("with database", () => {
  const database = "postgres://ada:hunter2@127.0.0.1:1/shop";

  test.each([
    [{ database, data: ".skein" }, "both data and database"],
    [{ database, url: "http://127.0.0.1:1" }, "both database and url"],
    [{ database, token: "secret" }, "both database and token"],
    [{ database: new URL(database) }, "not a string"],
    [{ database, schema: "jobs" }, "different schemas"],
    [{ url: database }, "option url is the URL of a database"],
    [{ data: database }, "option data is the URL of a database"],
  ])("%j is rejected without the password", (options: object, text) => {
    const create = vi.fn(() => createWorker({ app: "shop", ...options }));
    expect(create).toThrow(invalid(text));
    expect(inspect(create.mock.results[0]?.value)).not.toContain("hunter2");
  });

  test("SKEIN_URL is rejected, even if it is set only before the start", async () => {
    const worker = createWorker({ app: "shop", database });
    vi.stubEnv("SKEIN_URL", "http://127.0.0.1:1");
    await expect(worker.start()).rejects.toEqual(invalid("both database and SKEIN_URL"));
  });

  test.each([undefined, ""])(
    "%j fails only at the start, and conflicts with nothing",
    async (unset) => {
      vi.stubEnv("SKEIN_URL", "");
      const worker = createWorker({ app: "shop", database: unset });
      await expect(worker.start()).rejects.toEqual(invalid("option database is empty"));
      expect(() => createWorker({ app: "shop", database: unset, data: ".skein" })).not.toThrow();
    },
  );

  test("jobs.sql uses the URL's schema, and an inspection does not show the password", () => {
    const worker = createWorker({ app: "shop", database: `${database}?skein_schema=jobs` });
    expect(worker.jobs.sql("send", "ada").text).toContain('"jobs".enqueue');
    expect(inspect(worker, { depth: null, showHidden: true })).not.toContain("hunter2");
  });
});

test("a limit for a task that the worker does not handle is refused", async () => {
  const worker = createWorker({ app: "shop" }).setConcurrency({ task: "sned" }, 1).handle(send);
  await expect(worker.start()).rejects.toThrow(invalid("task sned"));
  await using started = createWorker({ app: "shop", url: "http://127.0.0.1:1", token: "secret" });
  await started.start();
  expect(() => started.setConcurrency({ task: "sned" }, 1)).toThrow(invalid("task sned"));
});

describe("handle", () => {
  test.each([
    ["already handles", defineTask({ name: "send", run })],
    ["is a command", defineCommand({ name: "list", argv: ["ls"] })],
    ["is a gang", defineTask({ name: "train", gang: true, run })],
    ["needs gpu", defineTask({ name: "render", needs: { gpu: 1 }, run })],
    ["needs licence", defineTask({ name: "solve", needs: { custom: { licence: 1 } }, run })],
    [
      "memoryMax",
      defineTask({ name: "big", needs: { memory: 64 }, retry: { memoryMax: 512 }, run }),
    ],
    ["valid queue name", defineTask({ name: "mail", queue: "{email-queue}", run })],
    ["not a task", { name: "plain", run }],
  ])("throws for a task that %s", (text, task) => {
    const worker = createWorker({ app: "shop" }).handle(send);
    expect(() => worker.handle(task as never)).toThrow(invalid(text));
  });

  test.each([
    ["onFailure is a function", { onFailure: run }],
    ["concurrency.key is a function", { concurrency: { key: run, limit: 1 } }],
    ["retry.finalErrors.0 is a function", { retry: { finalErrors: [RangeError] } }],
    ["retry.attempts is Infinity", { retry: { attempts: Infinity } }],
    ["priority is of type BigInt", { priority: 1n }],
    ["queue is of type Symbol", { queue: Symbol() }],
    [
      "concurrency.limit is of type Promise",
      { concurrency: { key: "a", limit: Promise.resolve(1) } },
    ],
    ["nested too deeply", { priority: [[[[1]]]] }],
  ])("says that an option is not data: %s", (text, options: object) => {
    const task = defineTask({ name: "odd", run, ...options });
    expect(() => createWorker({ app: "shop" }).handle(task)).toThrow(invalid(text));
  });

  test("a set of final errors is refused where the task is defined", () => {
    const retry = { finalErrors: new Set(["Gone"]) as never };
    expect(() => defineTask({ name: "odd", run, retry })).toThrow("must be an array");
  });

  test("copies an option that is a proxy, which no thread could receive", () => {
    const required = new Proxy({ zone: "a" }, {});
    const task = defineTask({ name: "near", run, needs: { labels: { required } } });
    expect(structuredClone(describeTask(task)).needs.required).toEqual({ zone: "a" });
  });

  test("types the names, inputs and results of `jobs`, as does a type argument", () => {
    const count = defineTask({ name: "count", run: (words: string[]) => words.length });
    const chained = createWorker({ app: "shop" }).handle(send).handle(count);
    const declared = createWorker<{ send: typeof send; count: typeof count }>({ app: "shop" });
    for (const { jobs } of [chained, declared]) {
      expectTypeOf(jobs.job("count", "7").result).returns.resolves.toEqualTypeOf<number>();
      // @ts-expect-error The input has the wrong type.
      void (() => jobs.enqueue("send", 7));
      // @ts-expect-error No handler has this name.
      void (() => jobs.enqueue("sned", "ada"));
    }
  });

  test("accepts tasks of different types in a loop, and infers the types of an inline definition", () => {
    const tasks = {
      send,
      count: defineTask({ name: "count", run: (words: string[]) => words.length }),
    };
    const worker = createWorker<typeof tasks>({ app: "shop" });
    for (const task of Object.values(tasks)) worker.handle(task);
    const more = worker.handle(
      defineTask({ name: "any", run: (input) => (expectTypeOf(input).toBeUnknown(), true) }),
    );
    expectTypeOf(more.jobs.job("any", "7").result).returns.resolves.toBeBoolean();
    expectTypeOf(more.jobs.job("count", "7").result).returns.resolves.toBeNumber();
    const untyped: HostedWorker = more;
    expect(untyped).toBe(worker);
  });
});

test.each([-1, 1.5, 10_001, Number.NaN, "5"])("a concurrency of %j is invalid", (limit) => {
  const set = () =>
    createWorker({ app: "shop" }).setConcurrency({ queue: "mail" }, limit as number);
  expect(set).toThrow(invalid("the concurrency of queue mail"));
});

test.each([
  ["mail", "must be an object"],
  [{}, "either a queue or a task"],
  [{ queue: "mail", task: "send" }, "either a queue or a task"],
])("a concurrency for %j is invalid", (of, text) => {
  const set = () => createWorker({ app: "shop" }).setConcurrency(of as { queue: string }, 1);
  expect(set).toThrow(invalid(text));
});

test("a listener for an event that does not exist is invalid", () => {
  const on = () => createWorker({ app: "shop" }).on("completed" as "succeeded", run);
  expect(on).toThrow(invalid("no event"));
});

test("start and close can be repeated, and after close neither handle nor start works", async () => {
  const worker = createWorker({ app: "shop", url: "http://127.0.0.1:1", token: "secret" });
  // Without handlers, it dials nothing.
  await Promise.all([worker.start(), worker.start()]);
  await expect(worker.close({ grace: "soon" })).rejects.toEqual(invalid("grace"));
  await expect(worker.close("30s" as never)).rejects.toEqual(invalid("close"));
  await expect(worker.close({ timeout: "30s" } as never)).rejects.toEqual(invalid("timeout"));
  await Promise.all([worker.close(), worker.close()]);
  expect(() => worker.handle(send)).toThrow(invalid("closed"));
  await expect(worker.start()).rejects.toEqual(invalid("closed"));
});

describe("with a reloadKey", () => {
  const create = (reloadKey = "jobs", app = "shop") =>
    createWorker({ app, reloadKey, url: "http://127.0.0.1:1", token: "secret" });

  test("the worker that was created last wins, in whatever order they start", async () => {
    const [first, second, third] = [create(), create(), create()];
    await Promise.all([first.start(), third.start(), second.start()]);
    for (const old of [first, second]) expect(() => old.handle(send)).toThrow(invalid("replaced"));
    await first.close();
    await expect(third.start()).rejects.toEqual(invalid("closed"));
    await expect(second.start()).rejects.toEqual(invalid("replaced"));
  });

  test("the first worker, which a signal handler holds, keeps no replaced one in memory", async () => {
    const load = async () => {
      const worker = create();
      await worker.start();
      return new WeakRef(worker);
    };
    await using first = create();
    await first.start();
    const second = await load();
    await load();
    await new Promise(setImmediate);
    await new Promise<void>(collectHostGarbage);
    await new Promise(setImmediate);
    expect(second.deref() === undefined).toBe(true);
  });

  test("a worker is not affected by one that was closed, never starts, or has another key or app", async () => {
    const [closed, worker, unstarted] = [create(), create(), create()];
    const others = [create("mail"), create("jobs", "blog")];
    await closed.start();
    await Promise.all([closed.close(), worker.start(), ...others.map((one) => one.start())]);
    for (const one of [closed, unstarted, ...others]) await one.close();
    await expect(worker.start()).resolves.toBeUndefined();
    await worker.close();
  });
});

test.each([
  ["Bun", { main: "/$bunfs/root/shop" }],
  ["Bun", { main: "B:/~BUN/root/shop.exe" }],
  ["Deno", { build: { standalone: true } }],
])("data is refused in an application that %s has compiled (%j)", async (name, value) => {
  vi.stubGlobal(name, value);
  onTestFinished(() => void vi.unstubAllGlobals());
  const started = createWorker({ app: "shop", data: ".skein" }).start();
  await expect(started).rejects.toEqual(invalid("compiled application"));
});

test("an application that was started in place of the launcher starts no further copy", async () => {
  for (const [name, value] of Object.entries(launcherMark)) vi.stubEnv(name, value);
  const started = createWorker({ app: "shop", data: ".skein" }).start();
  await expect(started).rejects.toEqual(invalid("compiled application"));
});
