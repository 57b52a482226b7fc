import { expect, test } from "vitest";
import { isDetached } from "./aliases.ts";
import { defineCommand, type Cores, type SubmitOptions } from "./index.ts";
import { toSpec } from "./spec.ts";

const plain = defineCommand({ name: "a", argv: ["a"] });
const specOf = (options: SubmitOptions<Cores>, task = plain) =>
  toSpec(task, { kind: "command", argv: ["a"] }, options);

test("a master gets the older names, from a submit and from a definition", () => {
  const newer = { onFailure: "hold", timeouts: { idle: "5s" } } as const;
  const older = { onFailure: "ask", timeouts: { silence: "5s" } } as const;
  expect(specOf(newer)).toEqual(specOf(older));
  expect(defineCommand({ name: "a", argv: ["a"], ...newer }).policy).toEqual(older);
});

test("a submit overrides a definition that uses the other name", () => {
  const task = (timeouts: object) => defineCommand({ name: "a", argv: ["a"], timeouts });
  const overridden = { timeouts: { silenceMs: 2 } };
  expect(specOf({ timeouts: { idle: 2 } }, task({ silence: 1 }))).toMatchObject(overridden);
  expect(specOf({ timeouts: { silence: 2 } }, task({ idle: 1 }))).toMatchObject(overridden);
});

test("both names may be given only with the same value", () => {
  expect(specOf({ timeouts: { idle: "1m", silence: "60s" } }).timeouts).toEqual({
    silenceMs: 60_000,
  });
  expect(() => specOf({ timeouts: { idle: "1m", silence: "2m" } })).toThrow(
    "timeouts.idle and timeouts.silence have different values.",
  );
  expect(isDetached({ detached: true, outlive: true })).toBe(true);
  expect(() => isDetached({ detached: false, outlive: true })).toThrow(
    "detached and outlive have different values.",
  );
});
