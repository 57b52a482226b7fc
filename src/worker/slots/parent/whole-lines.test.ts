import { expect, test } from "vitest";
import { WholeLines } from "./whole-lines.ts";

test("output is passed on byte for byte in complete lines, and the last one is ended", () => {
  const written: string[] = [];
  const lines = new WholeLines((bytes) => written.push(Buffer.from(bytes).toString("latin1")));
  for (const part of ["a", "\xff\r\nb\n\x1b[1mc", "", "d"]) lines.push(Buffer.from(part, "latin1"));
  lines.end();
  lines.end();
  expect(written).toEqual(["a\xff\r\nb\n", "\x1b[1mcd\n"]);
});

test("a line that never ends does not pile up", () => {
  let passed = 0;
  const lines = new WholeLines((bytes) => (passed += bytes.length));
  for (let i = 0; i < 3; i++) lines.push(Buffer.alloc(400_000, "x"));
  expect(passed).toBe(1_200_000);
});
