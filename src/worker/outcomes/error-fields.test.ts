import { inspect } from "node:util";
import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { errorFields } from "./error-fields.ts";
import { errorJson, toTaskError } from "./task-errors.ts";

const errorWith = (fields: object) => Object.assign(new Error("no"), fields);

test("an error keeps its own plain fields, and nothing that is nested or named like a secret", () => {
  const kept = { code: "E_LIMIT", status: 429, retryable: true, tokens: 5 };
  const dropped = { config: { auth: "x" }, list: [1], big: 1n, nan: NaN, apiKey: "x", final: true };
  const error = errorWith({ ...kept, ...dropped });
  Object.defineProperty(error, "lazy", { enumerable: true, get: () => expect.unreachable() });
  expect(errorFields(error)).toEqual({ fields: kept });
  expect([new Error("no"), "text", null].map(errorFields)).toEqual([{}, {}, {}]);
});

test("an error says when fields were left out for their number or size", () => {
  const many = Object.fromEntries(Array.from({ length: 17 }, (_, i) => [`f${i}`, i]));
  const { f16: _, ...first } = many;
  expect(errorFields(errorWith(many))).toEqual({ fields: first, cut: true });
  const long = errorWith({ body: "x".repeat(limits.errorFieldCharsMax + 1), status: 500 });
  expect(errorFields(long)).toEqual({ fields: { status: 500 }, cut: true });
});

test("the largest fields leave an error within its limit", () => {
  const wide = Array.from({ length: 16 }, (_, i) => [`f${i}`, "\0".repeat(256)]);
  const error = errorWith({ message: "m".repeat(20_000), ...Object.fromEntries(wide) });
  const json = errorJson({ ...toTaskError(error), ...errorFields(error) });
  expect(Buffer.byteLength(json)).toBeLessThanOrEqual(limits.errorBytesMax);
  expect(JSON.parse(json)).toHaveProperty("fields.f0");
});

test("a thrown instance is not formatted from a copy that lacks its internals", () => {
  class Decimal {
    digits?: number[] = [1, 1];
    toJSON() {
      return this.digits?.join(".") ?? "Infinity";
    }
    [inspect.custom]() {
      return this.toJSON();
    }
  }
  expect(toTaskError([new Decimal()]).message).toBe("a non-Error value was thrown: [ '1.1' ]");
});
