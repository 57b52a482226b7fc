import { readFileSync, writeFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { startTime, statFields, switchesOf } from "./proc.ts";

test.runIf(process.platform === "linux")(
  "no name of a program shifts its facts (needs /proc)",
  async () => {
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
    await fc.assert(property);
  },
);
