import * as fc from "fast-check";
import { expect, test } from "vitest";
import { filesIn } from "../protocol/lines.ts";
import { decodeValue, toPlain } from "./decode.ts";
import { layoutsIn } from "./layout.ts";
import { fileJson, fileTag } from "../protocol/data/values.ts";

const file = { hash: "a".repeat(64), size: 1, encoding: "bytes", name: "tool" } as const;
const asIs = (ref: unknown) => ref;

test("a file keeps its mode, and is the same tag as before for a reader that knows no modes", async () => {
  const odd = fc.constantFrom('"encoding"', fileJson({ ...file, mode: 0o700 }), "$&");
  const property = fc.property(
    fc.nat(0o777),
    fc.oneof(odd, fc.stringMatching(/^\w+$/)),
    (any, name) => {
      const ref = { ...file, name, mode: any & 0o755 };
      const json = `[${fileJson(ref)},${JSON.stringify(name)}]`;
      expect(decodeValue(json, asIs)).toEqual([ref, name]);
      expect(JSON.stringify(JSON.parse(json))).toBe(JSON.stringify([fileTag(ref), name]));
      expect(filesIn(Buffer.from(json))).toEqual([{ ...file, name }]);
    },
  );
  await fc.assert(property);
});

test("the outputs of a command have the modes of its layout, and print as before", () => {
  const layout = [{ kind: "file", name: "tool", mode: 0o4777 }];
  const json = JSON.stringify({ exitCode: 0, outputs: { tool: fileTag(file) }, layout });
  expect(decodeValue(json, asIs)).toMatchObject({ outputs: { tool: { mode: 0o755 } } });
  expect(JSON.parse(toPlain(json)).outputs).toEqual({ tool: file });
});

test("layouts are found at any depth, without their broken entries", () => {
  const link = { kind: "link", name: "l", target: "tool" };
  const layout = [
    link,
    { kind: "link", name: "x" },
    { kind: "folder", name: "d", mode: "x" },
    null,
  ];
  const result = { exitCode: 0, outputs: { tool: fileTag(file), other: 1 }, layout };
  expect(layoutsIn(JSON.stringify({ all: [result], layout }))).toEqual([
    { outputs: { tool: file }, layout: [link] },
  ]);
  expect(layoutsIn('"layout":[{')).toEqual([]);
});
