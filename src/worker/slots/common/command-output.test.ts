import * as fc from "fast-check";
import { expect, test } from "vitest";
import { anyCuts, cutAt } from "../../../protocol/chunks.fixture.ts";
import { OutputTail, ProgressScanner, type ProgressLine } from "./command-output.ts";

type Line = readonly [text: string, meant: ProgressLine | undefined];

const prefix = fc.constantFrom("skein", "openjd");
const space = fc.constantFrom("", " ", " \t");
const words = fc.stringMatching(/^[a-zé🎉][a-zé🎉 :%]{0,20}[a-z]$/u);
const line: fc.Arbitrary<Line> = fc.oneof(
  fc
    .tuple(prefix, space, fc.nat(1_000), fc.constantFrom("", "%", " %", "\r"))
    .map(([who, gap, n, end]): Line => [
      `${who}_progress:${gap}${n / 10}${end}`,
      { percent: n / 10 },
    ]),
  fc
    .tuple(prefix, space, words)
    .map(([who, gap, message]): Line => [`${who}_status:${gap}${message}${gap}`, { message }]),
  fc
    .constantFrom("", "%", " %", "0x10", "half", "Infinity", "4 0")
    .map((text): Line => [`skein_progress: ${text}`, undefined]),
  fc
    .constantFrom("", "some output", " skein_progress: 1", `skein_status: ${"x".repeat(2_000)}`)
    .map((text): Line => [text, undefined]),
);

/** Passes each chunk in a buffer that is overwritten afterwards. */
function feed(target: Pick<OutputTail, "push">, text: string, cuts: readonly number[]): void {
  for (const chunk of cutAt(Buffer.from(text), cuts)) {
    const buffer = Buffer.from(chunk);
    target.push(buffer);
    buffer.fill(0);
  }
}

test("exactly the progress lines are found, wherever the output is cut", async () => {
  const property = fc.property(fc.array(line), anyCuts, (lines, cuts) => {
    const seen: ProgressLine[] = [];
    const scanner = new ProgressScanner((one) => seen.push(one));
    feed(scanner, lines.map(([text]) => `${text}\n`).join(""), cuts);
    expect(seen).toEqual(lines.flatMap(([, meant]) => meant ?? []));
  });
  await fc.assert(property, { numRuns: 300 });
});

test("the tail is the longest end of the output that fits and has only whole characters", async () => {
  const text = fc.string({ unit: "binary", maxLength: 60 });
  const property = fc.property(
    text,
    fc.integer({ min: 4, max: 20 }),
    anyCuts,
    (all, most, cuts) => {
      const tail = new OutputTail(most);
      feed(tail, all, cuts);
      const ends = Array.from(all).map((_, i, chars) => chars.slice(i).join(""));
      expect(tail.toString()).toBe(ends.find((end) => Buffer.byteLength(end) <= most) ?? "");
    },
  );
  await fc.assert(property, { numRuns: 300 });
});
