import { expect, test } from "vitest";
import { parseForView } from "../../../../src/values/decode.ts";
import { copiedInput, copiedOptions, flagsOf } from "./job-copy.ts";

test.each(["null", '{"id":9007199254740993}', '["2027-03-01T09:00:00.000Z","19.99","12e45678"]'])(
  "the input %s is copied exactly",
  (json) => {
    const copy = copiedInput(parseForView(json));
    expect(copy.kind === "copied" && copy.text.replace(/\s/g, "")).toBe(json);
  },
);

test.each([
  ['{"stored":{"hash":"ab","size":20000}}', "stored separately"],
  ['[{"$skein":"Map","of":[]}]', "JSON lacks"],
  ['{"$skein":"BigInt","of":"5"}', "JSON lacks"],
  ['{"value":{"$skein":0},"refs":[{"job":"4f2a"}]}', "JSON lacks"],
  ["[0.12345678901234567890123]", "rounded"],
])("the input %s is not copied, because the copy would differ", (json, why) => {
  expect(copiedInput(parseForView(json))).toEqual({
    kind: "omitted",
    why: expect.stringContaining(why),
  });
});

test("the command has the copied options, unless it would change a label", () => {
  const options = { queue: "mail", priority: -1, tenant: "acme", labels: { order: "A=1" } };
  expect(flagsOf(options)?.join(" ")).toBe(
    "--queue mail --priority -1 --tenant acme --label order=A=1",
  );
  expect(flagsOf({ ...options, labels: { to: "a,b=c" } })).toBeUndefined();
});

test("the copy of a schedule's run is not labeled as a run", () => {
  const labels = { team: "ops", schedule: "nightly", scheduled: "2027-03-01" };
  const job = { queue: "default", priority: 0, labels };
  expect(copiedOptions({ ...job, schedule: "nightly" }).labels).toEqual({ team: "ops" });
  expect(copiedOptions(job).labels).toEqual(labels);
});

test("a tenant that came from the input is not copied, because the input can be edited", () => {
  const job = { queue: "default", priority: 0, labels: {}, tenant: "acme" };
  expect(copiedOptions(job).tenant).toBe("acme");
  expect(copiedOptions({ ...job, tenantFrom: "team" })).not.toHaveProperty("tenant");
});
