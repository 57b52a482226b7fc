import { expect, test } from "vitest";
import { encodeValue } from "../../../values/encode.ts";
import { identifyingBytes } from "./identifying-bytes.ts";

test("an input with a date is identified by the bytes that 0.11.0 sent for it", () => {
  const input = { name: "Zoë", at: new Date(0), text: encodeValue(new Date(0)) };
  const bytes = identifyingBytes(Buffer.from(`${encodeValue(input)}\n`));
  expect(Buffer.from(bytes).toString()).toBe(`${JSON.stringify(input)}\n`);
});
