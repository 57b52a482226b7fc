import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatTraceparent, parseTraceparent } from "./traceparent.ts";

const trace = "0af7651916cd43dd8448eb211c80319c";
const span = "b7ad6b7169203331";

test("a traceparent comes back as it was sent", () => {
  const header = `00-${trace}-${span}-01`;
  const parsed = parseTraceparent(header);
  expect(parsed).toEqual({ traceId: trace, spanId: span, flags: 1 });
  expect(parsed && formatTraceparent(parsed)).toBe(header);
});

test("a later version is read as far as it is known", () => {
  expect(parseTraceparent(`cc-${trace}-${span}-01-what-comes-next`)?.spanId).toBe(span);
});

test.each([
  undefined,
  "",
  "00",
  `ff-${trace}-${span}-01`,
  `00-${"0".repeat(32)}-${span}-01`,
  `00-${trace}-${"0".repeat(16)}-01`,
  `00-${trace.toUpperCase()}-${span}-01`,
  `00-${trace}-${span}-01x`,
  `00-${trace}-${span}`,
  `00-${trace}-${span}-01-more`,
])("%s is none", (header) => {
  expect(parseTraceparent(header)).toBe(undefined);
});

test("a header with any one change is accepted exactly if the standard allows it", async () => {
  const id = (length: number) =>
    fc.oneof(
      fc.stringMatching(new RegExp(`^[0-9a-f]{${length}}$`)),
      fc.constant("0".repeat(length)),
    );
  const header = fc.tuple(fc.constantFrom("00", "01", "ff"), id(32), id(16), id(2));
  const change = fc.tuple(fc.nat(55), fc.nat(1), fc.constantFrom("", "", "-", "a", "A", "-x"));
  const property = fc.property(header, fc.option(change, { freq: 2 }), (fields, edit) => {
    const [at, cut, put] = edit ?? [55, 0, ""];
    const text = fields.join("-").slice(0, at) + put + fields.join("-").slice(at + cut);
    const [version = "", traceId = "", spanId = "", flags = "", ...more] = text.split("-");
    const lengths = [version, traceId, spanId, flags].map(
      (one) => /^[0-9a-f]*$/.test(one) && one.length,
    );
    const isValid =
      lengths.join() === "2,32,16,2" &&
      [traceId, spanId].every((one) => /[^0]/.test(one)) &&
      (version === "00" ? more.length === 0 : version !== "ff");
    const parent = parseTraceparent(text);
    expect(parent && formatTraceparent(parent)).toBe(
      isValid ? `00-${traceId}-${spanId}-${flags}` : undefined,
    );
  });
  await fc.assert(property, { numRuns: 1_000 });
});
