import { expect, it } from "vitest";
import { RankLines } from "./rank-lines.ts";

function merged(...pieces: string[]): string {
  const lines = new RankLines(3, 12);
  const parts = pieces.map((piece) => lines.push(Buffer.from(piece)));
  return Buffer.concat([...parts, lines.end()]).toString();
}

it("every line gets its rank once, however the output is cut", () => {
  expect(merged("a", "b\n\nc\r", "\nd")).toBe(" 3 | ab\n 3 | \n 3 | c\n 3 | d\n");
});

it("each state of a progress bar is a line", () => {
  expect(merged("\r10%", "\r20%", "\n")).toBe(" 3 | 10%\n 3 | 20%\n");
});

it("output without line ends is shown before its command ends", () => {
  expect(new RankLines(0, 2).push(Buffer.alloc(70_000, "x")).length).toBeGreaterThan(70_000);
});
