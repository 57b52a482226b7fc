import { expect, test } from "vitest";
import { SkeinError } from "../../protocol/errors.ts";
import { jobNames } from "../job-names.ts";
import { checkCall, checked } from "./check-call.ts";
import { atOnce, copied, names } from "./signature.ts";

function refusalOf(call: () => unknown): string | undefined {
  try {
    return void call();
  } catch (error) {
    if (!(error instanceof SkeinError && error.code === "invalid")) throw error;
    return `${error.message} ${error.hint}`;
  }
}

const many = (...given: unknown[]) =>
  checkCall("many", [[copied(jobNames)], names("signal")], given);

test.each([
  [[[], { delay: "7d" }], "Pass delay in each item of the first argument."],
  [[[{ dealy: "7d" }]], "Did you mean delay?"],
  [[[{ attempts: 3 }]], "Did you mean retry.attempts?"],
  [[[{ timeout: "1m" }]], "Did you mean timeouts.run?"],
  [[[], { retries: 3 }], "Pass retry.attempts in each item"],
  [[[], { lifo: true }], "The only option is signal."],
  [[[], Promise.resolve({})], "the second argument must be a plain object. Await it."],
  [[[{ labels: new Map() }]], "labels must be a plain object. Pass Object.fromEntries(map)."],
  [[[{ retry: 0 }]], "retry must be an object. The options are attempts,"],
  [[[{ needs: { custom: 3 } }]], "needs.custom must be an object. Write { name: value }."],
  [[[{ retry: { finalErrors: "Gone" } }]], "retry.finalErrors must be an array."],
  [[[Object.create({ delay: "7d" })]], "cannot read the option delay, because it is inherited"],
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
  [[[{ scratch: "false" }]], "scratch must be true or false."],
  [[[], { signal: new AbortController() }], "Pass controller.signal."],
  [[[], AbortSignal.abort()], "Write { signal }."],
  [[[], {}, { signal: 1 }], "takes no third argument. Pass signal in the second argument."],
])("the refusal of %j says what to write", (given, advice) => {
  expect(refusalOf(() => many(...given))).toContain(advice);
});

test("undefined options, jobs in `after` and the arguments of an array's callback are accepted", () => {
  const accepted = () => {
    many([{ after: ["a", { id: "b", state: "waiting" }] }], { delay: undefined }, undefined);
    [[]].forEach(many);
  };
  expect(refusalOf(accepted)).toBeUndefined();
});

test("instances, frozen objects, contexts and the arguments of a set's callback are accepted", () => {
  class Reminder {
    delay = "7d";
    cache = true;
    get tenant() {
      return undefined;
    }
  }
  const accepted = () => {
    many([new Reminder(), Object.freeze({ labels: process.env })], new Request("http://localhost"));
    many([], { signal: AbortSignal.abort(), log: console, worker: "w1" });
    new Set([[]]).forEach(many);
  };
  expect(refusalOf(accepted)).toBeUndefined();
});

test("a getter that throws does not fail a call that would not read it", () => {
  const options = {
    get secret(): never {
      throw new Error("It is not set.");
    },
  };
  expect(() => many([], options)).not.toThrow();
});

test("a call that returns a promise rejects, any other throws, and neither begins", async () => {
  const call = (_options: object) => expect.unreachable();
  const [later, now] = [checked("a", [names("b")], call), checked("a", atOnce(names("b")), call)];
  await expect(later({ c: 1 })).rejects.toThrow("Unknown option c in a().");
  expect(() => now({ c: 1 })).toThrow("Unknown option c in a().");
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
  const inputs = [{ $skein: "Set", at: new URL("http://localhost"), no: undefined, to }];
  expect(refusalOf(() => checkCall("submit", ["json"], [{ inputs }]))).toContain("inputs[].to is");
});
