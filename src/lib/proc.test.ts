import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { pageBytes, startTime, statFields, switchesOf } from "./proc.ts";

test("the size of a page is what getconf says", () => {
  expect(pageBytes()).toBe(Number(execFileSync("getconf", ["PAGESIZE"], { encoding: "utf8" })));
});

test("a machine with pages of 64 KiB is believed", () => {
  const vector = new BigUint64Array([16n, 1n, 6n, 65_536n, 0n, 0n]);
  expect(pageBytes(Buffer.from(vector.buffer))).toBe(65_536);
});

test.runIf(process.platform === "linux")(
  "no name of a program shifts its facts (needs /proc)",
  () => {
    const own = readFileSync("/proc/self/comm", "latin1").trimEnd();
    onTestFinished(() => writeFileSync("/proc/self/comm", own));
    const started = startTime(process.pid);
    const piece = fc.constantFrom("(", ")", ") ", " ", "\n", "\t", "7", "S", "é", "ctxt_switches:");
    const property = fc.property(fc.array(piece, { minLength: 1 }), (pieces) => {
      writeFileSync("/proc/self/comm", pieces.join(""));
      expect(statFields(process.pid)?.[1]).toBe(String(process.ppid));
      expect(startTime(process.pid)).toBe(started);
      expect(switchesOf(process.pid)).toMatch(/^\d+ \d+$/);
    });
    fc.assert(property);
  },
);

test.runIf(process.arch.endsWith("64"))(
  "the page size is found among any entries (needs 64 bits)",
  () => {
    const others = fc.array(
      fc.tuple(fc.integer({ min: 7, max: 60 }), fc.constantFrom(6, 4_096, 0)),
    );
    const size = fc.constantFrom(4_096, 16_384, 65_536);
    const property = fc.property(others, others, size, (before, after, bytes) => {
      const words = [...before, [6, bytes], ...after].flat().map(BigInt);
      return pageBytes(Buffer.from(BigUint64Array.from(words).buffer)) === bytes;
    });
    fc.assert(property);
  },
);
