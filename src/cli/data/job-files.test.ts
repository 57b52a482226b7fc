import { hash } from "node:crypto";
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import type { Client } from "../../client/index.ts";
import { folderWith } from "../../files/folder.fixture.ts";
import { packFolder } from "../../lib/tar/pack.ts";
import { fileJson, fileTag } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { JobFiles } from "./job-files.ts";
import { NameClaims } from "./name-claims.ts";

test("a name that leaves the folder, or a file that is gone, costs only its own task, and a merged file is reported", async () => {
  const at = await folderWith();
  const names = ["../up", at("absolute"), "a/../../up", "x".repeat(300), "gone", "good", "good"];
  const items = names.map((name, task) => {
    const json = fileJson({ hash: hash("sha256", name), size: 4, encoding: "bytes", name });
    return { task, attempt: 1, code: 0, micros: 1, logBytes: 0, value: Buffer.from(json) };
  });
  const calls = {
    job: async (id: string) => ({ id, retryOf: null }),
    async *outcomes() {
      yield { kind: "block", block: encodeOutcomes(items) };
    },
    async *payloadStream(one: string) {
      if (one === hash("sha256", "gone")) throw new SkeinError("not_found", "It was freed.");
      yield Buffer.from("good");
    },
  };
  const io = fakeIo();
  const cli = new Cli(io, { debug: false, ascii: true, noColor: true });
  // Saving reads nothing else.
  const files = new JobFiles(cli, calls as unknown as Client, at("out"));
  await files.save("4f2a", { follow: true, signal: io.signal });
  files.conclude("4f2a", { isQuiet: true });
  expect(readdirSync(at(), { recursive: true })).toEqual(["out", "out/good"]);
  expect(io.text.stderr).toMatch(/gone is no longer stored.*Files from 5 tasks are missing/s);
  expect(io.text.stderr).toContain("1 file was not saved separately");
  expect(io.text.stderr).not.toContain("damaged");
  expect(cli.exitCode).toBe(1);
});

test("the saved files of a job have one hash in whatever order its tasks ended, and each result keeps its order", async () => {
  const at = await folderWith({ "tree/d/a": "a", "tree/b": "b" });
  const packed = (name: string) => buffer(packFolder(at(name)));
  const stored = { bytes: Buffer.from("x"), tar: await packed("tree") };
  const file = (name: string, encoding: keyof typeof stored = "bytes") =>
    fileTag({
      hash: hash("sha256", stored[encoding]),
      size: stored[encoding].length,
      encoding,
      name,
    });
  const result = (...names: string[]) => ({
    exitCode: 0,
    outputs: Object.fromEntries(names.map((name) => [name, file(name)])),
    layout: names.map((name, i) => ({ kind: "file", name, age: 2 * i + 1 })),
  });
  const values = [
    result("new", "old", "both"),
    result("d/e", "both"),
    file("one"),
    file("t", "tar"),
  ];
  const save = async (folder: string, order: readonly number[]) => {
    const calls = {
      job: async (id: string) => ({ id, retryOf: null }),
      async *outcomes() {
        for (const task of order) {
          const value = Buffer.from(JSON.stringify(values[task]));
          const item = { task, attempt: 1, code: 0, micros: 1, logBytes: 0, value };
          yield { kind: "block", block: encodeOutcomes([item]) };
        }
      },
      smallPayloads: async () => ({ payloads: [] }),
      async *payloadStream(wanted: string) {
        yield Object.values(stored).find((bytes) => hash("sha256", bytes) === wanted);
      },
    };
    const io = fakeIo();
    const cli = new Cli(io, { debug: false, ascii: true, noColor: true });
    // Saving reads nothing else.
    const files = new JobFiles(cli, calls as unknown as Client, at(folder));
    await files.save("4f2a", { follow: true, signal: io.signal });
    writeFileSync(at("next"), folder);
    return hash("sha256", await packed(folder));
  };
  expect(await save("a", [0, 1, 2, 3])).toBe(await save("b", [3, 2, 1, 0]));
  expect(await packed("b/t")).toEqual(stored.tar);
  const time = (name: string) => statSync(at(name)).mtimeMs;
  expect(time("b/one")).toBe(time("b/new"));
  expect(time("b/old")).toBeLessThan(time("b/new"));
  expect(time("a/new")).toBeLessThan(time("b/old"));
  expect(time("b/new")).toBeLessThan(time("next"));
});

test("a file and a folder cannot share a name, and neither can a file named task-N", () => {
  const claims = new NameClaims(() => false);
  const wanted = ["a", "a/b", "d/e", "d", "task-5", "a", "A", "d/f"];
  expect(wanted.map((name, task) => claims.claim(task, name, `${task}`).name).join(" ")).toBe(
    "a task-1/a/b d/e task-3/d task-5 task-5-2/a A d/f",
  );
});

test("where the disk ignores case and the form of accents, such names are equal", () => {
  const claims = new NameClaims(() => true);
  claims.claim(0, "\u00c9", "one");
  expect(claims.claim(1, "e\u0301", "two").name).toBe("task-1/e\u0301");
});
