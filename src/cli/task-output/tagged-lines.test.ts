import { expect, test } from "vitest";
import { TaggedLines } from "./tagged-lines.ts";

test("lines are tagged however they are split, and no other byte changes", () => {
  const bytes = Buffer.from("a\n\n\xff\x00b\rc", "latin1");
  for (let at = 0; at <= bytes.length; at++) {
    const lines = new TaggedLines("x");
    const first = lines.tagged({ stream: "stdout", bytes: bytes.subarray(0, at) });
    const other = lines.tagged({ stream: "stderr", bytes: Buffer.from("e") });
    const rest = lines.tagged({ stream: "stdout", bytes: bytes.subarray(at) });
    const all = Buffer.concat([first.bytes, rest.bytes]).toString("latin1");
    expect([all, String(other.bytes)]).toEqual(["x\ta\nx\t\nx\t\xff\x00b\rx\tc", "x\te"]);
  }
});
