import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { encodeValue } from "../../values/encode.ts";
import { limits } from "../../protocol/limits.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { glob } from "./glob.ts";
import { readInputs, type InputOptions } from "./inputs.ts";

describe("inputs", () => {
  let cwd = "";
  beforeAll(async () => {
    cwd = await mkdtemp(join(tmpdir(), "skein-inputs-"));
    await mkdir(join(cwd, "photos", "more"), { recursive: true });
    for (const file of ["photos/a.jpg", "photos/b.jpg", "photos/.c.jpg", "photos/more/d.png"]) {
      await writeFile(join(cwd, file), "");
    }
    await writeFile(join(cwd, "in.ndjson"), '1\n\n{"a":2}\r\n"three"');
    await writeFile(join(cwd, "bad.ndjson"), "1\noops\n");
  });
  afterAll(() => rm(cwd, { recursive: true, force: true }));

  let told: string[] = [];
  async function all(
    words: readonly string[],
    more: Partial<InputOptions> & { piped?: string } = {},
  ) {
    const { stdin } = fakeIo({ stdin: more.piped ?? "" });
    told = [];
    const say = (notice: string) => told.push(notice);
    const options = { stdin, cwd, text: false, isCommand: false, say, ...more };
    const { items, size } = await readInputs(words, options);
    const list: unknown[] = [];
    for await (const item of items) list.push(item);
    return { list, size };
  }

  test("are ranges, up, down and in steps", async () => {
    expect(await all(["1..4"])).toEqual({ list: [1, 2, 3, 4], size: 4 });
    expect(await all(["3..-3..3"])).toEqual({ list: [3, 0, -3], size: 3 });
    expect(await all(["0..1", "7..7"])).toEqual({ list: [0, 1, 7], size: 3 });
    await expect(all(["1..99999999999"])).rejects.toThrow("more than");
  });

  test("are lines of JSON, of a file or of stdin", async () => {
    expect(await all(["in.ndjson"])).toEqual({ list: [1, { a: 2 }, "three"], size: undefined });
    expect((await all(["-"], { piped: "[1]\n2\n" })).list).toEqual([[1], 2]);
    expect((await all(["-"], { piped: "a b\nc\n", text: true })).list).toEqual(["a b", "c"]);
    await expect(all(["bad.ndjson"])).rejects.toThrow("Line 2 of bad.ndjson");
  });

  test("are paths that fit a pattern, or of one file", async () => {
    const at = (...names: string[]) => names.map((name) => join(cwd, "photos", name));
    expect((await all(["photos/*.jpg"])).list).toEqual(at("a.jpg", "b.jpg"));
    expect((await all(["photos/a.jpg"])).list).toEqual(at("a.jpg"));
    await expect(all(["photos/*.gif"])).rejects.toThrow("no file matches");
    await expect(all(["nothing"])).rejects.toThrow("no file");
  });

  test("patterns know **, ?, [ ] and { }", async () => {
    const names = async (pattern: string) =>
      (await glob(pattern, cwd, () => {})).map((path) => path.slice(cwd.length + 1));
    expect(await names("**/*.{png,jpg}")).toEqual([
      "photos/a.jpg",
      "photos/b.jpg",
      "photos/more/d.png",
    ]);
    expect(await names("photos/[!a].jpg")).toEqual(["photos/b.jpg"]);
    expect(await names("photos/?.jpg")).toEqual(["photos/a.jpg", "photos/b.jpg"]);
    expect(await names("photos/.*.jpg")).toEqual(["photos/.c.jpg"]);
    expect(await names("photos/*")).toEqual(["photos/a.jpg", "photos/b.jpg"]);
  });

  test.runIf(process.platform === "linux")(
    "are the numbers that the bash of Linux writes for a range, with their zeros only for a command",
    async () => {
      const end = fc.tuple(fc.integer({ min: -30, max: 120 }), fc.constantFrom("", "", "0", "00"));
      const ends = end.map(([n, zeros]) => `${n < 0 ? "-" : ""}${zeros}${Math.abs(n)}`);
      const range = fc
        .tuple(ends, ends, fc.constantFrom("", "..7", "..-2"))
        .map(([a, b, by]) => `${a}..${b}${by}`);
      const words = [...(await fc.sample(range, { numRuns: 100 })), "a..e", "Z..A..5"];
      const script = words.map((word) => `echo {${word}}`).join("\n");
      const lines = execFileSync("bash", ["-c", script], { encoding: "utf8" }).split("\n");
      for (const [i, word] of words.entries()) {
        expect((await all([`{${word}}`], { isCommand: true })).list.join(" "), word).toBe(lines[i]);
      }
      expect((await all(["008..010"])).list).toEqual([8, 9, 10]);
    },
  );

  test("are the file that has the very name of a pattern", async () => {
    await writeFile(join(cwd, "scan 1.tif"), "");
    await writeFile(join(cwd, "scan [1].tif"), "");
    expect((await all(["scan [1].tif"])).list).toEqual([join(cwd, "scan [1].tif")]);
  });

  test("are all lines of a named pipe, also without --text", async () => {
    const lines = Array.from({ length: 50_000 }, (_, i) => `line ${i}`);
    execFileSync("mkfifo", [join(cwd, "pipe")]);
    for (const more of [{ text: true }, { isCommand: true }]) {
      const writing = writeFile(join(cwd, "pipe"), lines.join("\n"));
      expect((await all(["pipe"], more)).list).toEqual(lines);
      await writing;
    }
  });

  test("that end with NUL are not taken for UTF-16", async () => {
    expect((await all(["-"], { piped: "a\0b\0", text: true, null: true })).list).toEqual([
      "a",
      "b",
    ]);
  });

  test("end at the limit if a line never does", async () => {
    const chunk = Buffer.alloc(2 ** 20, "a");
    let sent = 0;
    async function* endless() {
      for (;;) {
        sent += chunk.length;
        yield chunk;
      }
    }
    const stdin = Object.assign(endless(), { isTTY: false });
    await expect(all(["-"], { stdin })).rejects.toMatchObject({ code: "too_large" });
    expect(sent).toBe(limits.inputBytesMax + chunk.length);
  });

  test("give a function a bigint for a long id, and tell or refuse what a number cannot hold", async () => {
    const piped = "1234567890123456800\n9007199254740993\n1e21\n0.10000000000000001\n";
    const { list } = await all(["-"], { piped });
    expect([list, told]).toEqual([[1234567890123456800n, 9007199254740993n, 1e21, 0.1], []]);
    expect((await all(["-"], { piped: "1\n0.12345678901234567890123\n" })).list).toHaveLength(2);
    expect(told).toEqual([expect.stringMatching(/^Line 2 of stdin: .* is rounded to 0.1234/)]);
    for (const digits of ["1e400", "1e-400", "12345678901234567.89"]) {
      await expect(all(["-"], { piped: digits })).rejects.toThrow(`cannot represent ${digits}`);
    }
  });

  test("give a command each number as it is written, and each key in its place", async () => {
    const number = fc.stringMatching(/^-?(0|[1-9]\d{0,25})(\.\d{1,25})?([eE][-+]?\d{1,3})?$/);
    const text = fc
      .string({ unit: fc.constantFrom(...'1e."\\[{} '.split("")) })
      .map((one) => JSON.stringify(one));
    const value = fc.oneof(number, text, fc.constantFrom("null", "true", "[]"));
    const property = fc.property(value, value, fc.constantFrom("", "\n"), async (a, b, gap) => {
      const row = `{${gap}"z":${a},${gap}"7":[${gap}${b}]}`;
      await writeFile(join(cwd, "row.ndjson"), `${row}\n${row}`);
      const { list } = await all(["row.ndjson"], { isCommand: true });
      const line = row.replaceAll("\n", "");
      expect(list.map((one) => encodeValue(one))).toEqual([line, line]);
    });
    await fc.assert(property, { numRuns: 200 });
  });
});
