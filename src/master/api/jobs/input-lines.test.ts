import { expect, test } from "vitest";
import { toPart } from "./input-lines.ts";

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
