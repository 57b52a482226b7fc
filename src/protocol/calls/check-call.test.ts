import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { checkCall } from "./check-call.ts";
import { jobNames } from "../policy/job-names.ts";
import { copied, names } from "./signature.ts";
import { warnOfUnsafeIntegers } from "./unsafe-integers.ts";

let warnings: unknown[] = [];
let now = 0;

beforeEach(() => {
  warnings = [];
  now += 60_000;
  vi.spyOn(Date, "now").mockImplementation(() => now);
  vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(text));
});
afterEach(() => void vi.restoreAllMocks());

const many = (...given: unknown[]) =>
  checkCall("many", [[copied(jobNames)], names("signal")], given);

test.each([
  [[[], { delay: "7d" }], "Pass delay in each item of the first argument."],
  [[[{ dealy: "7d" }]], "Did you mean delay?"],
  [[[{ attempts: 3 }]], "Did you mean retry.attempts?"],
  [[[{ timeout: "1m" }]], "Did you mean timeouts.run?"],
  [[[], { retries: 3 }], "Pass retry.attempts in each item"],
  [[[], { lifo: true }], "The only option is signal."],
  [[[], Promise.resolve({})], "as its second argument. Await it."],
  [[[{ labels: new Map() }]], "as the option labels. Pass Object.fromEntries(map)."],
  [[[{ retry: 0 }]], "as the option retry. The options are attempts,"],
  [[[{ needs: { custom: 3 } }]], "as the option needs.custom. Write { name: value }."],
  [[[{ retry: { finalErrors: "Gone" } }]], "an array as the option retry.finalErrors."],
  [[[Object.create({ delay: "7d" })]], "ignores the option delay, because it is inherited"],
  [
    [
      [],
      new (class {
        signal = undefined;
        delay = "7d";
      })(),
    ],
    "Pass delay in each item",
  ],
  [[[], AbortSignal.abort()], "Write { signal }."],
  [[[], {}, { signal: 1 }], "ignores its third argument. Pass signal in the second argument."],
])("the warning about %j says what to write", (given, advice) => {
  many(...given);
  expect(warnings).toEqual([expect.stringContaining(advice)]);
});

test("undefined options, jobs in `after` and the arguments of an array's callback cause no warning", () => {
  many([{ after: ["a", { id: "b", state: "waiting" }] }], { delay: undefined }, undefined);
  [[]].forEach(many);
  expect(warnings).toEqual([]);
});

test("instances, frozen objects, contexts and the arguments of a set's callback cause no warning", () => {
  class Reminder {
    delay = "7d";
    cache = true;
    get tenant() {
      return undefined;
    }
  }
  many([new Reminder(), Object.freeze({ labels: process.env })], new Request("http://localhost"));
  many([], { signal: AbortSignal.abort(), log: console, worker: "w1" });
  new Set([[]]).forEach(many);
  expect(warnings).toEqual([]);
});

test("a getter that throws does not fail a call that would not read it", () => {
  const options = {
    get secret(): never {
      throw new Error("It is not set.");
    },
  };
  expect(() => many([], options)).not.toThrow();
});

test("a warning is given once per minute, and at most 20 are", () => {
  for (let i = 0; i < 100; i++) many([], { [`a${i >> 1}`]: 1 });
  expect([warnings.length, new Set(warnings).size]).toEqual([20, 20]);
  now += 60_000;
  many([], { a0: 1 });
  expect(warnings).toHaveLength(21);
});

test.each([
  new Set(),
  new Map(),
  NaN,
  Buffer.of(1),
  new Error("a"),
  /a/,
  new Date(NaN),
  new Date(),
])("JSON would change %o", (to) => {
  checkCall(
    "submit",
    ["json"],
    [{ inputs: [{ $skein: "Set", at: new URL("http://localhost"), no: undefined, to }] }],
  );
  expect(warnings).toEqual([expect.stringContaining("inputs[].to is")]);
});

test("only an unsafe integer in an input causes a warning", () => {
  warnOfUnsafeIntegers("sync", '[9007199254740991,"id 1234567890123456800",0.12345678901234567]');
  warnOfUnsafeIntegers("sync", '{"id":-1234567890123456800}');
  expect(warnings).toEqual([expect.stringContaining('in the field "id"')]);
});
