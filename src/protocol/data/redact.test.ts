import { expect, test } from "vitest";
import { capture } from "./capture.ts";
import { toPlain } from "./decode.ts";
import { encodeValue } from "./encode.ts";

class Violation {
  field = "email";
  rules = { isEmail: true };
}

const data = {
  fields: { password: ["too short"], name: ["missing"] },
  nextToken: null,
  tokens: 7,
  violation: new Violation(),
  url: new URL("http://127.0.0.1/?key=1"),
};

test("data outside an error is never redacted", () => {
  const value = { ...data, name: "Error", message: "no", headers: { a: "b" } };
  expect(encodeValue(capture(value))).toBe(JSON.stringify(value));
});

test("whatever an error loses leaves a visible mark", () => {
  const error = Object.assign(new Error("no"), data, { byName: new Map([["cookie", "a"]]) });
  expect(JSON.parse(toPlain(encodeValue(error)))).toMatchObject({
    fields: { password: "[redacted]", name: ["missing"] },
    nextToken: null,
    tokens: 7,
    violation: { field: "email", rules: "[redacted]" },
    url: "[redacted]",
    byName: [["cookie", "[redacted]"]],
  });
  expect(encodeValue(capture(error))).toBe(encodeValue(error));
});

test("an error keeps the small fields that its toJSON omits, without their secrets", () => {
  class HttpError extends Error {
    response = { status: 500, data: { why: "busy" }, headers: { a: "b" }, page: "x".repeat(2_000) };
    pending = Promise.resolve();
    self = this;
    get isTransient() {
      return this.response.status >= 500;
    }
    get body(): never {
      throw new Error("consumed");
    }
    toJSON() {
      return { code: "BAD" };
    }
  }
  const error = new HttpError("no");
  expect(JSON.parse(encodeValue(error))).toMatchObject({
    code: "BAD",
    message: "no",
    isTransient: true,
    pending: "[redacted]",
    response: { status: 500, data: { why: "busy" }, headers: "[redacted]", page: "[redacted]" },
  });
  expect(encodeValue(capture(error))).toBe(encodeValue(error));
});
