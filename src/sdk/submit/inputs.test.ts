import { expect, it } from "vitest";
import { z } from "zod";
import { StoredFile, type FileAccess } from "../../files/stored-file.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { limits } from "../../protocol/limits.ts";
import { filesIn } from "../../protocol/lines.ts";
import { oneOutput } from "../refs.ts";
import { PartBuilder, type InputPart } from "./inputs.ts";

// These tests read no file.
const makeFile = (file: FileRef) => new StoredFile(file, {} as FileAccess);
const files = (length: number, name = "a".repeat(200)) =>
  Array.from({ length }, (_, i) =>
    makeFile({ hash: `${i}`.padStart(64, "0"), size: 2 ** 52, encoding: "bytes", name }),
  );

async function partsOf(
  inputs: unknown[],
  task: Partial<ConstructorParameters<typeof PartBuilder>[0]> = {},
) {
  const builder = new PartBuilder({ kind: "function", ...task }, makeFile);
  const parts: InputPart[] = [];
  for (const input of inputs) {
    await builder.add(input);
    while (builder.full) parts.push(builder.take());
  }
  if (!builder.empty) parts.push(builder.take());
  return parts.map((part) => ({ ...part, body: Buffer.from(part.body) }));
}

it("stored inputs list their files, in order and in parts that keep their limit", async () => {
  const counts = [1, 200, 1_200, 2_000, 0, 1_999, 900, 901, 902, 3];
  const parts = await partsOf(counts.map((count) => files(count)));
  for (const { body, tasks, payloads } of parts) {
    expect(body.length).toBeLessThanOrEqual(limits.partBytesMax);
    expect(body.filter((byte) => byte === 0x0a)).toHaveLength(tasks);
    expect([...payloads.keys()]).toEqual(
      body.toString().match(/(?<="stored":\{"hash":")\w+/g) ?? [],
    );
  }
  const lines = parts.flatMap(({ body }) => body.toString().trimEnd().split("\n"));
  expect(lines.map((line) => filesIn(Buffer.from(line)).length)).toEqual(counts);
});

it("an input with too many files is refused, with advice", async () => {
  await expect(partsOf([1, files(2_001)])).rejects.toMatchObject({
    code: "too_large",
    message: "Input 1 contains 2001 files, more than 2000.",
    hint: expect.stringContaining("one directory"),
  });
});

it("a schema sees real values", async () => {
  const input = z.map(z.bigint().positive(), z.array(z.instanceof(StoredFile)));
  expect(await partsOf([new Map([[1n, files(1)]])], { input })).toHaveLength(1);
  await expect(partsOf([new Map([[-1n, []]])], { input })).rejects.toThrow(
    "does not match the task's",
  );
});

it("a user's own key differs from a reference, and the next input has no references", async () => {
  const [part] = await partsOf([[{ $skein: 0 }, oneOutput("ab", 1)], 2]);
  expect(part?.body.toString()).toBe(
    '@{"value":[{"$skein":"Object","of":[["$skein",0]]},{"$skein":0}],"refs":[{"job":"ab","task":1}]}\n2\n',
  );
});

it("a date is a string while a master of 0.11.0 may have to find the child by its input", async () => {
  const [part] = await partsOf([[new Date(0)]], { sendsDatesAsText: true });
  expect(part?.body.toString()).toBe('["1970-01-01T00:00:00.000Z"]\n');
});

it("an input is converted only for a command or a schema", async () => {
  const input = { url: new URL("https://shop.example/") };
  const linesOf = async (...given: Parameters<typeof partsOf>) =>
    (await partsOf(...given))[0]?.body.toString();
  const line = '{"url":"https://shop.example/"}\n';
  await expect(partsOf([1, input])).rejects.toThrow("Input 1 cannot be serialized: at .url");
  expect(await linesOf([input], { input: z.object({ url: z.url() }) })).toBe(line);
  expect(await linesOf([input], { kind: "command" })).toBe(line);
  await expect(partsOf([new Date(NaN)], { kind: "command" })).rejects.toThrow("an invalid date");
});
