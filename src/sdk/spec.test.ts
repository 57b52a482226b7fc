import { describe, expect, it } from "vitest";
import { FakeMaster } from "../client/fake-master.fixture.ts";
import { connect, defineCommand, defineTask } from "./index.ts";
import type { SubmitOptions, TaskNeeds, TaskOptions, TaskRetry, TaskTimeouts } from "./index.ts";
import { toSpec } from "./spec.ts";

/** Sets every optional field to undefined, which compiles only if each option accepts it. */
type Unset<T> = {
  readonly [Key in keyof T as object extends Pick<T, Key> ? Key : never]-?: undefined;
};

const needs: Unset<TaskNeeds> = {
  cpu: undefined,
  memory: undefined,
  gpu: undefined,
  custom: undefined,
  labels: undefined,
};
const timeouts: Unset<TaskTimeouts> = {
  queued: undefined,
  run: undefined,
  idle: undefined,
};
const retry: Unset<TaskRetry> = {
  attempts: undefined,
  backoff: undefined,
  backoffMax: undefined,
  finalErrors: undefined,
  memoryMax: undefined,
};

describe("options that are undefined", () => {
  it("say nothing: what the definition says holds", () => {
    const task = defineCommand({
      name: "pay",
      argv: ["true"],
      needs: { cpu: 2 },
      timeouts: { run: "1m" },
      retry: { attempts: 4, finalErrors: ["ValidationError"] },
    });
    const code = { kind: "command" as const, argv: ["true"] };
    const unset: SubmitOptions = { needs, timeouts, retry, queue: undefined, key: undefined };
    expect(toSpec(task, code, unset)).toEqual(toSpec(task, code, {}));
    expect(toSpec(task, code, unset)).toMatchObject({
      needs: { amounts: { cpu: 2_000 } },
      timeouts: { runMs: 60_000 },
      retry: { attempts: 4, finalErrors: ["ValidationError"] },
    });
  });

  it("are taken by a definition too", () => {
    const policy: Pick<TaskOptions<unknown, unknown, unknown>, "needs" | "retry" | "setup"> = {
      needs: { ...needs, labels: { required: undefined, preferred: undefined } },
      retry,
      setup: undefined,
    };
    const { retry: given } = defineCommand({ name: "a", argv: ["a"], retry: policy.retry }).policy;
    expect(given).toEqual(retry);
  });
});

describe("connect with retryMs 0", () => {
  it("asks once", async () => {
    const master = await new FakeMaster().start();
    await master[Symbol.asyncDispose]();
    const connecting = connect({ url: master.url, token: "secret", retryMs: 0 });
    await expect(connecting).rejects.toMatchObject({
      code: "unreachable",
      message: expect.not.stringContaining("tries") as string,
    });
  });
});

describe("a concurrency key", () => {
  const task = defineCommand({ name: "ask", argv: ["true"] });
  const sent = (concurrency: SubmitOptions["concurrency"]) =>
    toSpec(task, { kind: "command", argv: ["true"] }, { concurrency }).concurrency;

  it("may have a limit, a rate, or both", () => {
    const rate = { count: 500, perMs: 60_000 };
    expect(sent({ key: "ai", limit: 2, rate: undefined })).toStrictEqual({ key: "ai", limit: 2 });
    expect(sent({ key: "ai", limit: 2, rate: "500/1m" })).toEqual({ key: "ai", limit: 2, rate });
    expect(sent({ key: "ai", rate: "500/1m" })).toEqual({ key: "ai", limit: 1_000_000, rate });
  });

  it("is refused without either, or with a rate that has no period", () => {
    expect(() => sent({ key: "ai" })).toThrow("neither a limit nor a rate");
    expect(() => sent({ key: "ai", rate: "500" })).toThrow(
      'concurrency.rate: "500" is not a valid rate.',
    );
  });
});

describe("perSlot", () => {
  const task = defineTask({ name: "mail", perSlot: 200, run: () => {} });
  const sent = (options: object) => toSpec(task, { kind: "function", bundle: "a" }, options);

  it("can be overridden by a submit, and 1 is not sent, so that older masters accept it", () => {
    expect([sent({}).perSlot, sent({ perSlot: 5 }).perSlot]).toEqual([200, 5]);
    expect(sent({ perSlot: 1 })).not.toHaveProperty("perSlot");
  });

  it.each([0, 2.5, "200", 10_001])("is refused as %j", (perSlot) => {
    expect(() => sent({ perSlot })).toThrow("is not a valid number of attempts");
  });
});

describe("an option of the wrong shape, from a program without types,", () => {
  const task = defineCommand({ name: "ask", argv: ["true"] });

  it.each<[object, string]>([
    [{ retry: 3 }, "retry must be an object, not a number."],
    [{ timeouts: "10m" }, "timeouts must be an object, not a string."],
    [{ needs: 2 }, "needs must be an object, not a number."],
    [{ concurrency: 5 }, "concurrency must be an object, not a number."],
    [{ concurrency: [{ key: "a", limit: 1 }] }, "concurrency must be an object, not an array."],
    [
      { concurrency: { key: "a", rate: { max: 9 } } },
      "concurrency.rate: an object is not a valid rate.",
    ],
    [{ retry: { backoff: { delay: 9 } } }, "retry.backoff: an object is not a valid duration."],
  ])("is refused by name: %j", (options, message) => {
    expect(() => toSpec(task, { kind: "command", argv: ["true"] }, options)).toThrow(message);
  });
});

it("an override keeps the other fields of its definition, and cannot lift its limit or rate", () => {
  const concurrency = { key: "a", hold: true, rate: "5/1s" };
  const task = defineTask({ name: "deposit", concurrency, run() {} });
  const withOwn = (own: SubmitOptions["concurrency"]) =>
    toSpec(task, { kind: "function", bundle: "b" }, { concurrency: own }).concurrency;
  const defined = { key: "a", limit: 1, rate: { count: 5, perMs: 1_000 }, hold: true };
  expect(withOwn({ rate: "2/1s" })).toEqual({ ...defined, rate: { count: 2, perMs: 1_000 } });
  expect(withOwn({ key: "b" })).toEqual({ ...defined, key: "b" });
  expect(withOwn({ hold: false })).toEqual({ ...defined, hold: undefined });
  expect(() => withOwn({ key: "a", rate: "9/1s" })).toThrow("higher rate");
  for (const hold of [undefined, false])
    expect(() => withOwn({ key: "a", limit: 5, hold })).toThrow("defined with an ordered key");
});
