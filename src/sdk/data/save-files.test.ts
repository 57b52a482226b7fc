import { hash } from "node:crypto";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Client } from "../../client/index.ts";
import { folderWith } from "../../files/folder.fixture.ts";
import type { LayoutEntry } from "../../values/layout.ts";
import { FilesToSave, saveOutputs } from "./save-files.ts";
import { smallDownloads } from "./small-files.ts";

/** A master that has these texts, and records what it is asked. */
function masterWith(texts: Readonly<Record<string, string>>, { isOld = false } = {}) {
  const bytes = new Map(Object.values(texts).map((text) => [hash("sha256", text), text]));
  const asked: string[] = [];
  const calls: Pick<Client, "smallPayloads" | "payloadStream"> = {
    smallPayloads: async (hashes) => {
      asked.push("together");
      if (isOld) throw new Error("no such route");
      return { payloads: hashes.map((one) => btoa(bytes.get(one) ?? "")) };
    },
    async *payloadStream(one) {
      asked.push("alone");
      yield Buffer.from(bytes.get(one) ?? "");
    },
  };
  const files = Object.entries(texts).map(
    ([name, text]) =>
      [name, { hash: hash("sha256", text), size: text.length, encoding: "bytes" }] as const,
  );
  // Saving makes no other calls.
  return { client: calls as Client, asked, outputs: Object.fromEntries(files) };
}

test("small files come in groups, and alone from a master that lacks the route", async () => {
  const texts = Object.fromEntries(Array.from({ length: 150 }, (_, n) => [`f${n}`, `${n}`]));
  const at = await folderWith();
  const master = masterWith({ ...texts, large: "x".repeat(70_000) });
  await saveOutputs(master.client, master, at("new"), {});
  expect(master.asked).toEqual(["together", "together", "alone"]);
  expect(fs.readFileSync(at("new/f149"), "utf8")).toBe("149");
  const older = masterWith({ a: "1", b: "2" }, { isOld: true });
  await saveOutputs(older.client, older, at("old"), {});
  expect(fs.readdirSync(at("old"))).toEqual(["a", "b"]);
});

test("a result's only file is synced, even if it comes in a shared request", async () => {
  const at = await folderWith();
  const sync = vi.spyOn(fs, "fsync");
  syncBuiltinESMExports();
  onTestFinished(() => {
    sync.mockRestore();
    syncBuiltinESMExports();
  });
  const { client, outputs, asked } = masterWith({ a: "1" });
  const files = new FilesToSave(at());
  files.addOutputs({ outputs });
  await files.save(client, { onNote: () => {}, downloads: smallDownloads(client, undefined) });
  expect([asked, fs.readFileSync(at("a"), "utf8")]).toEqual([["together"], "1"]);
  expect(sync).toHaveBeenCalledOnce();
});

test("where the disk ignores case, the second name is changed and named, and its link follows", async () => {
  const at = await folderWith();
  const { client, outputs } = masterWith({ "A.txt": "1", "a.txt": "2" });
  const files = new FilesToSave(at(), () => true);
  files.addOutputs({ outputs, layout: [{ kind: "link", name: "d/l", target: "../a.txt" }] });
  const notes: string[] = [];
  await files.save(client, { onNote: (text) => notes.push(text) });
  expect(notes).toEqual([
    '"a.txt" was saved as "a-2.txt", because another file has the same name.',
  ]);
  expect(fs.readFileSync(at("d/l"), "utf8")).toBe("2");
});

test("equal outputs of two results are both saved, and each link leads to its own", async () => {
  const at = await folderWith();
  const { client, outputs } = masterWith({ count: "7" });
  const result = { outputs, layout: [{ kind: "link", name: "last", target: "count" }] } as const;
  const files = new FilesToSave(at());
  files.addOutputs(result);
  files.addOutputs(result);
  await files.save(client, { onNote: () => {} });
  expect(fs.readdirSync(at())).toEqual(["count", "count-2", "last", "last-2"]);
  expect(fs.readlinkSync(at("last-2"))).toBe("count-2");
});

test.each([
  ["link", "current/b"],
  ["file", "plain/b"],
  ["directory", "v1"],
])(
  "an earlier output's %s that is in the way is reported before any file is replaced",
  async (kind, name) => {
    const at = await folderWith();
    const old = masterWith({ a: "old", plain: "", "v1/b": "old" });
    const layout = [{ kind: "link", name: "current", target: "v1" }] as const;
    await saveOutputs(old.client, { ...old, layout }, at(), {});
    const next = masterWith({ a: "new", [name]: "new" });
    const error = await saveOutputs(next.client, next, at(), {}).catch((thrown: unknown) => thrown);
    expect(fs.readFileSync(at("a"), "utf8")).toBe("old");
    expect(error).toMatchObject({
      hint: `Move that ${kind} out of the way, or choose another path.`,
    });
  },
);

test("a name of 255 bytes is shortened to make room for its number", () => {
  const files = new FilesToSave("out");
  const file = { hash: "", size: 1, encoding: "bytes", name: `d/a.${"x".repeat(253)}` } as const;
  files.add(file);
  expect(files.add(file).name).toBe(`d/a-2.${"x".repeat(251)}`);
});

test("thousands of files with one name are numbered in linear time", () => {
  const files = new FilesToSave("out");
  const add = (n: number, name: string) =>
    files.add({ hash: hash("sha256", `${n}`), size: 1, encoding: "bytes", name }).path;
  add(0, "a-3.txt");
  // Each name that is tried is normalized once.
  using tried = vi.spyOn(String.prototype, "normalize");
  const paths = Array.from({ length: 10_000 }, (_, n) => add(n, "a.txt"));
  expect(tried.mock.calls.length).toBe(10_001);
  expect(paths.slice(0, 3)).toEqual(["out/a.txt", "out/a-2.txt", "out/a-4.txt"]);
  expect(paths.at(-1)).toBe("out/a-10001.txt");
});

test("no layout writes outside the folder, or leaves a link that leads there", async () => {
  const at = await folderWith();
  const part = fc.constantFrom("a", "b", "own", "..", ".", "");
  const path = fc.array(part, { minLength: 1, maxLength: 3 }).map((parts) => parts.join("/"));
  const entry = fc.oneof<fc.Arbitrary<LayoutEntry>[]>(
    fc.record({ kind: fc.constant("link"), name: path, target: fc.oneof(path, fc.constant(at())) }),
    fc.record({ kind: fc.constant("folder"), name: path, mode: fc.constant(0o700) }),
    fc.record({ kind: fc.constant("file"), name: path, age: fc.nat() }),
  );
  const property = fc.property(fc.array(fc.array(entry), { maxLength: 3 }), async (runs) => {
    const around = fs.realpathSync(fs.mkdtempSync(at("run")));
    const target = join(around, "target");
    fs.mkdirSync(target);
    fs.symlinkSync(around, join(target, "own"));
    const { client, outputs } = masterWith({ "b/a": "1" });
    for (const layout of runs) {
      await saveOutputs(client, { outputs, layout }, target, { onNote: () => {} });
    }
    expect(fs.readdirSync(around)).toEqual(["target"]);
    // The user's own link is the only way out.
    fs.rmSync(join(target, "own"), { force: true, recursive: true });
    for (const name of ["a", "b", "a/a", "a/b", "b/a", "b/b", "a/own", "b/own"]) {
      const leads = fs.existsSync(join(target, name))
        ? fs.realpathSync(join(target, name))
        : target;
      expect(leads).toContain(target);
    }
  });
  await fc.assert(property, { numRuns: 150 });
});
