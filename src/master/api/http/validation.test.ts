import { expect, test } from "vitest";
import { submitSchema } from "../../../protocol/job-spec.ts";
import { parseBody } from "./validation.ts";

const submit = (labels: string, input = "null") =>
  parseBody(
    submitSchema,
    JSON.parse(`{"spec":{"task":"t","code":{"kind":"command","argv":["x"]},"labels":${labels}},
      "inputs":[${input}]}`),
  );

test("a label with a bad name is refused with the rule for names", () => {
  expect(() => submit('{"<b>":"x"}')).toThrow(
    "labels.<b> is not a valid name. Use letters, digits and _ . : @ # -, at most 128.",
  );
});

test("a label named __proto__ is refused instead of dropped, but an input may have that key", () => {
  expect(() => submit('{"__proto__":"x"}')).toThrow("cannot be named __proto__");
  expect(JSON.stringify(submit("{}", '{"__proto__":1}').inputs)).toBe('[{"__proto__":1}]');
});
