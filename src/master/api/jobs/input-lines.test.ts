import { expect, test } from "vitest";
import { toPart, toParts } from "./input-lines.ts";

test("lines of every length are counted, with or without a last newline", () => {
  for (let length = 1; length < 200; length++) {
    const line = "1".repeat(length);
    const counts = ["", "\n"].map(
      (end) => toPart(Buffer.from(`${line}\n1\n${line}${end}`), []).count,
    );
    expect(counts).toEqual([3, 3]);
    expect(() => toPart(Buffer.from(`${line}\n\n`), [])).toThrow("Line 2 of the inputs is empty.");
  }
});

test("each part names the files in its lines, and only a list of files may be a long line", () => {
  const hashes = Array.from({ length: 4_000 }, (_, i) => `${i}`.padStart(64, "0"));
  const lineOf = (some: string[]) => {
    const files = some.map((hash) => ({ $skein: "File", hash, size: 1 }));
    return `@${JSON.stringify({ stored: { hash: "f", size: 1 }, files })}\n`;
  };
  const [one, other] = [hashes.slice(0, 2_000), hashes.slice(2_000)];
  const parts = toParts(Buffer.from(lineOf(one) + lineOf(other)), ["f"]);
  expect(parts.map(({ payloads }) => payloads)).toEqual([["f", ...one], other]);
  expect(toPart(Buffer.from(lineOf(one)), ["f"]).payloads).toEqual(["f", ...one]);
  for (const line of [lineOf(hashes), lineOf(one).slice(1), `@"${"a".repeat(20_000)}"`]) {
    expect(() => toParts(Buffer.from(line), [])).toThrow(/Input 0 is \d+ bytes/);
  }
});
