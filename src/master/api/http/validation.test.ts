import { expect, test } from "vitest";
import type { z } from "zod";
import { submitSchema } from "../../../protocol/job-spec.ts";
import { limits } from "../../../protocol/limits.ts";
import { routes } from "../../../protocol/routes.ts";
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

const wide = Object.fromEntries(
  Array.from({ length: limits.objectKeysMax + 1 }, (_, n) => [`k${n}`, 1]),
);
const code = { kind: "command", argv: ["x"] };

test.for([
  ["labels", { labels: wide }],
  ["amounts", { needs: { amounts: wide } }],
  ["env", { code: { ...code, env: wide } }],
  ["after", { after: [wide] }],
  ["constructor", { constructor: wide }],
] as const)("the keys of %s are counted before they are validated", ([name, fields]) => {
  expect(() => parseBody(submitSchema, { spec: { task: "t", code, ...fields } })).toThrow(
    `The body: ${name} has 20,001 keys`,
  );
});

test.for<[string, z.ZodType, object]>([
  ["an input", submitSchema, { spec: { task: "t", code }, inputs: [wide] }],
  ["an event", routes.sendNamedEvent.body, { value: [{ wide }] }],
  ["a result", routes.markTask.body, { state: "succeeded", result: wide }],
  ["a schedule's input", routes.setSchedule.body, { everyMs: 1_000, task: "t", inputs: [wide] }],
])("%s may have any number of keys", ([, schema, body]) => {
  expect(JSON.stringify(parseBody(schema, body))).toContain(JSON.stringify(wide));
});
