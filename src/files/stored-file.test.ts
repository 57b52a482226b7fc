import * as fc from "fast-check";
import { expect, test } from "vitest";
import { StoredFile } from "./stored-file.ts";

const text = "0123456789abcdef";

function fileOf(size = text.length) {
  const reads: number[][] = [];
  async function* read(_: unknown, from: number, to: number) {
    reads.push([from, to]);
    for (const letter of text.slice(from, to)) yield Buffer.from(letter);
  }
  const ref = { hash: "0".repeat(64), size, encoding: "bytes", name: "a.txt" } as const;
  return { reads, file: new StoredFile(ref, { read, save: async () => {} }) };
}

test("slices of slices have the same bytes as those of a Blob", async () => {
  const at = fc.option(fc.integer({ min: -20, max: 20 }), { nil: undefined });
  const same = fc.property(at, at, at, at, async (a, b, c, d) => {
    const expected = await new Blob([text]).slice(a, b).slice(c, d).text();
    expect(await fileOf().file.slice(a, b).slice(c, d).text()).toBe(expected);
  });
  await fc.assert(same);
});

test("only the bytes that are asked for are read", async () => {
  const { file, reads } = fileOf();
  file.stream();
  await file.slice(3, 3).bytes();
  expect(await new Response(file.slice(2, 5).stream()).text()).toBe("234");
  expect(reads).toEqual([[2, 5]]);
});

test("a file that cannot fit into memory is refused before it is read", async () => {
  const { file, reads } = fileOf(5 * 2 ** 30);
  await expect(file.bytes()).rejects.toMatchObject({ code: "too_large" });
  await expect(file.slice(0, 2 ** 30).text()).rejects.toThrow("a single string");
  expect(reads).toEqual([]);
});

test("a program that asks for a path or sends a slice learns what to do instead", async () => {
  const { file } = fileOf();
  await expect(file.path()).rejects.toMatchObject({ hint: expect.stringContaining("save") });
  expect(() => JSON.stringify(file.slice(1))).toThrow("{ file, from, to }");
});
