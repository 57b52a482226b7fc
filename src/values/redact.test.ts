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

test("what an error hides from JSON stays hidden", () => {
  class Declined extends Error {
    card = "4242";
    toJSON() {
      return { code: "DECLINED" };
    }
  }
  const unlisted = Object.defineProperty(new Error("no"), "card", { value: "4242" });
  for (const copy of [(error: Error) => error, capture<Error>]) {
    expect(encodeValue(copy(new Declined("4242")))).toBe('{"code":"DECLINED"}');
    expect(encodeValue(copy(unlisted))).not.toContain('"card"');
  }
});

test("an error loses a request's body and a rejected password, and keeps a response's body", () => {
  const input = { password: "hunter2" };
  const error = Object.assign(new Error("no"), {
    options: { method: "POST", body: JSON.stringify(input) },
    response: { method: "POST", status: 402, body: "declined" },
    issues: [
      { input: "hunter2", path: [{ input, key: "password", value: "hunter2" }] },
      { input: "hunter2", path: ["users", 0, "password"] },
      { input: "Ana", path: ["name"] },
    ],
  });
  expect(encodeValue(error)).not.toContain("hunter2");
  expect(encodeValue(error)).toMatch(/declined.*Ana/);
});
