import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatToken, newToken, parseToken, tokenTraits } from "./token.ts";

const half = fc.uint8Array({ minLength: 16, maxLength: 16 });

test("a token is its secret and its pin in base64url, and reads back", async () => {
  const holds = fc.property(half, half, (secret, pinBytes) => {
    const pin = pinBytes.some(Boolean) ? Buffer.from(pinBytes).toString("hex") : undefined;
    const text = formatToken({ secret, pin });
    expect(text).toBe(`skn_${Buffer.concat([secret, pinBytes]).toString("base64url")}`);
    expect(parseToken(text)).toEqual({ secret, pin });
  });
  await fc.assert(holds);
});

test("a token with a changed character is either refused or has exactly that spelling", async () => {
  const token = formatToken({ secret: new Uint8Array(16).fill(7), pin: "ab".repeat(16) });
  const holds = fc.property(fc.nat(token.length), fc.string({ maxLength: 2 }), (at, put) => {
    const text = token.slice(0, at) + put + token.slice(at + 1);
    const parts = parseToken(text);
    return parts === undefined || formatToken(parts) === text;
  });
  await fc.assert(holds, { numRuns: 2_000 });
});

test("new tokens differ, and a pin of zeros means none", () => {
  expect(newToken(undefined)).not.toBe(newToken(undefined));
  expect(parseToken(newToken(undefined))).toMatchObject({ pin: undefined });
});

test("a task token has a pin as every token does, and one spelling", () => {
  const taskToken = { job: 7, task: 0, attempt: 12 };
  const parts = { secret: new Uint8Array(16).fill(9), pin: "ab".repeat(16), taskToken };
  const text = formatToken(parts);
  expect(parseToken(text)).toEqual(parts);
  for (const other of [`${text}.1`, text.replace(".7.", ".07."), text.replace(".12", "")]) {
    expect(parseToken(other)).toBeUndefined();
  }
});

test("a token has a pin if any of its 128 bits is set, whatever its secret is", async () => {
  const secret = new Uint8Array(16).fill(255);
  const taskToken = { job: 1, task: 0, attempt: 1 };
  for (let bit = 0n; bit < 128n; bit++) {
    const pin = (1n << bit).toString(16).padStart(32, "0");
    expect(tokenTraits(formatToken({ secret, pin }))).toEqual({ hasPin: true, isTaskToken: false });
  }
  const holds = fc.property(half, (any) => {
    const text = formatToken({ secret: any, pin: undefined, taskToken });
    expect(tokenTraits(text)).toEqual({ hasPin: false, isTaskToken: true });
  });
  await fc.assert(holds);
  expect(tokenTraits("the cluster's own")).toEqual({ hasPin: false, isTaskToken: false });
});
