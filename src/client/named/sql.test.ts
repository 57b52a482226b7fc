import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { enqueueSql } from "./sql.ts";

test("a statement binds all that the caller gave as text, with options as the master reads them", () => {
  const options = { id: "'7", at: new Date(0), after: [{ id: "4f2a" }], schema: "jobs" };
  expect(enqueueSql("order", { n: 7 }, options)).toMatchObject({
    text: 'select "jobs".enqueue($1::text, $2::text::json, options => $3::text::json, id => $4::text) as id',
    values: [
      "order",
      '{"n":7}',
      '{"at":"1970-01-01T00:00:00.000Z","after":[{"job":"4f2a"}]}',
      "'7",
    ],
  });
});

test("a wrong schema, id or input is refused before it can abort a transaction", () => {
  expect(() => enqueueSql("order", 1, { schema: 'a".b' })).toThrow(/schema/);
  expect(() => enqueueSql("order", 1, { id: "" })).toThrow(/id cannot be/);
  expect(() => enqueueSql("order", { at: /a/ })).toThrow(/is a RegExp/);
});

test("an input is never converted, because the cluster could refuse it only after the commit", () => {
  expect(() => enqueueSql("order", { toJSON: () => ({ id: 7 }) })).toThrow("toJSON() would change");
});

test("an input above the limit in bytes is refused for good, before it can abort a transaction", () => {
  const largest = "é".repeat(limits.enqueueInputBytesMax / 2 - 1);
  expect(() => enqueueSql("order", largest)).not.toThrow();
  expect(() => enqueueSql("order", `${largest}x`)).toThrow(
    expect.objectContaining({
      code: "too_large",
      details: expect.objectContaining({ final: true }),
    }),
  );
});
