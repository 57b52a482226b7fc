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
