import { expect, test } from "vitest";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { sayUnsent } from "./unsent-files.ts";

function saidAfter(argument: string, out: string | undefined): string {
  const io = fakeIo();
  const cli = new Cli(io, { debug: false, noColor: true, ascii: false });
  sayUnsent(["convert", argument], out === undefined ? {} : { out }, cli);
  return io.text.stderr;
}

test.each([
  ["{out}/a.png", undefined, "add --out DIR"],
  ["+O{out}/a.png", "small", "With `skein run`, write"],
  ["$SKEIN_OUT/a.png", "small", "no shell is involved"],
  ["./small/a.png", "small/", "write them to $SKEIN_OUT"],
])("a failed command with %s and --out %s is told where its files go", (argument, out, advice) => {
  expect(saidAfter(argument, out)).toContain(advice);
});

test.each([
  ["../out/a.png", "small"],
  ["../out/a.png", ".."],
  ["smaller/a.png", "small"],
  ["./a.png", "."],
  ["${out}/a.png", "small"],
  ["print(1, f'{out}/a')", "small"],
])("a failed command with %s and --out %s gets no advice", (argument, out) => {
  expect(saidAfter(argument, out)).toBe("");
});

test("a file that is already in the folder of --out may be an output or an input", () => {
  expect(saidAfter("docs/README.md", "docs")).toMatch(/SKEIN_OUT.*--in docs/s);
});

test("the folder of --out is not called a file to send", () => {
  expect(saidAfter("docs/a.png", undefined)).toContain("--in docs");
  expect(saidAfter("docs/a.png", "docs")).not.toContain("--in docs");
});
