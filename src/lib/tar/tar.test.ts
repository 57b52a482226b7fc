import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import * as fc from "fast-check";
import { afterAll, describe, expect, test } from "vitest";
import { ageAmong, ageOn, timeline } from "./ages.ts";
import { archiveOf, type TestEntry } from "./archive.fixture.ts";
import { entryType, type TarEntry, TarError } from "./format.ts";
import { packFolder } from "./pack.ts";
import { readEntries } from "./reader.ts";
import { unpackFolder } from "./unpack.ts";

const top = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "skein-tar-")));
afterAll(() => fs.rmSync(top, { recursive: true }));

/** Paths and their contents. "-> x" is a link, "/" is a folder, and a script is executable. */
type Tree = Record<string, string>;

function folderOf(tree: Tree = {}): string {
  const folder = fs.mkdtempSync(join(top, "f"));
  for (const [name, text] of Object.entries(tree)) {
    const path = join(folder, name);
    fs.mkdirSync(text === "/" ? path : dirname(path), { recursive: true });
    if (text.startsWith("-> ")) fs.symlinkSync(text.slice(3), path);
    else if (text !== "/") fs.writeFileSync(path, text, { mode: text[0] === "#" ? 0o700 : 0o600 });
  }
  return folder;
}

function treeOf(folder: string, name = ""): Tree {
  const path = join(folder, name);
  const found = fs.lstatSync(path);
  if (found.isSymbolicLink()) return { [name]: `-> ${fs.readlinkSync(path)}` };
  if (found.isFile()) {
    const text = fs.readFileSync(path, "utf8");
    return { [name]: (found.mode & 0o100) > 0 === (text[0] === "#") ? text : "a wrong mode" };
  }
  const below = fs.readdirSync(path).map((child) => treeOf(folder, join(name, child)));
  return below.length > 0 ? Object.assign({}, ...below) : { [name]: "/" };
}

async function* chunksOf(bytes: Buffer, size = 700): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

const pack = (folder: string) => buffer(packFolder(folder));

async function entriesIn(chunks: AsyncIterable<Uint8Array>): Promise<TarEntry[]> {
  const entries: TarEntry[] = [];
  for await (const entry of readEntries(chunks)) {
    let bytes = 0;
    for await (const chunk of entry.body) bytes += chunk.length;
    expect(bytes).toBe(entry.size);
    entries.push(entry);
  }
  return entries;
}

/** Also checks that nothing appears beside the folder. */
async function unpack(archive: Buffer): Promise<Tree> {
  const around = folderOf();
  try {
    await unpackFolder(chunksOf(archive), join(around, "in"));
    return treeOf(join(around, "in"));
  } finally {
    expect(fs.readdirSync(around)).toEqual(["in"]);
  }
}

const long = `${"d".repeat(120)}/${"n".repeat(255)}`;
const project: Tree = {
  empty: "/",
  "node_modules/.bin/tool": "-> ../tool/cli.js",
  "node_modules/tool/cli.js": "#!/bin/sh",
  "node_modules/self": "-> ..",
  dangling: "-> nowhere",
  [long]: "long",
  far: `-> ${long}`,
  "数据 a=b\nc": "odd",
  ...Object.fromEntries([0, 511, 512, 513, 262_144, 262_145].map((n) => [`s${n}`, "x".repeat(n)])),
};

describe("a packed folder", () => {
  test("keeps contents, long names, executable bits, empty folders and inner links", async () => {
    expect(await unpack(await pack(folderOf(project)))).toEqual(project);
  });

  test("has the hash that version 0.11.0 gave it", async () => {
    const folder = folderOf(project);
    for (const name of [
      dirname(long),
      "empty",
      "node_modules",
      "node_modules/.bin",
      "node_modules/tool",
    ])
      fs.chmodSync(join(folder, name), 0o700);
    const archive = await buffer(packFolder(folder, { ignoreMtimes: true }));
    expect(hash("sha256", archive)).toBe(
      "240cc4ae6f1e7d20c9938fc65bfe20aa361bd253bbb9d96c384c06e061678b1e",
    );
  });

  test.each(["...", "\ufeffa", "a\\b", " e\u0301 ", "BZh91AY&SY", `${"x".repeat(99)}/y`])(
    "keeps the name %j",
    async (name) => {
      const tree = { [name]: "1", "\uffff": `-> ${name}` };
      expect(await unpack(await pack(folderOf(tree)))).toEqual(tree);
    },
  );

  test("can be empty", async () => {
    expect(await unpack(await pack(folderOf()))).toEqual({ "": "/" });
  });

  test("has the same bytes whatever the umask, and the times of files that keep their order", async () => {
    const copyAt = (seconds: number, tree: Tree, mode: number) => {
      const folder = folderOf(tree);
      for (const name of ["a", "b", "d/c"]) fs.chmodSync(join(folder, name), mode);
      for (const name of ["d/c", "a", "b"]) fs.utimesSync(join(folder, name), 0, (seconds *= 2));
      return pack(folder);
    };
    const one = await copyAt(5, { a: "1", b: "2", "d/c": "3" }, 0o644);
    expect(one.equals(await copyAt(1e8, { "d/c": "3", b: "2", a: "1" }, 0o666))).toBe(true);
  });

  test.each([
    ["a", 0o600, 0o600],
    ["a", 0o444, 0o444],
    ["a", 0o750, 0o750],
    ["a", 0o6777, 0o755],
    ["d", 0o700, 0o700],
    ["d", 0o555, 0o755],
  ])("keeps the mode of %s, as far as that is safe (%#)", async (name, mode, kept) => {
    const [from, to] = [folderOf({ a: "1", d: "/" }), folderOf()];
    fs.chmodSync(join(from, name), mode);
    await unpackFolder(packFolder(from), to);
    expect(fs.statSync(join(to, name)).mode & 0o7777).toBe(kept & ~process.umask());
  });

  test("keeps which of two entries is newer, also in a copy of its copy", async () => {
    const names = ["a", "b", "d/c", "e", "d"];
    const times = fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 5, maxLength: 5 });
    const timesIn = (folder: string) =>
      names.map((name) => fs.statSync(join(folder, name)).mtimeMs);
    const orderOf = (all: number[]) => all.map((a) => all.map((b) => Math.sign(a - b)));
    const property = fc.property(times, fc.boolean(), async (seconds, readOnly) => {
      const from = folderOf({ a: "", b: "", "d/c": "", e: "" });
      const [copy, second] = [folderOf(), folderOf()];
      names.forEach((name, i) => fs.utimesSync(join(from, name), 0, 4e9 + (seconds[i] ?? 0) / 100));
      await unpackFolder(packFolder(from), copy, { readOnly });
      await unpackFolder(packFolder(copy), second);
      expect(orderOf(timesIn(second))).toEqual(orderOf(seconds));
      expect(Math.max(...timesIn(second))).toBeLessThan(Date.now());
    });
    await fc.assert(property, { numRuns: 40 });
  });

  test("can be put in order with the files of another folder", async () => {
    const times = fc.array(fc.nat(12), { minLength: 1 });
    const property = fc.property(times, times, (own, others) => {
      const [line, both] = [timeline(own), timeline([...own, ...others])];
      const ages = line.map((time) => ageOn(both, time));
      for (const time of own) {
        const among = (at: number) => ageAmong(ages, ageOn(line, at));
        expect(among(time)).toBe(ageOn(both, time));
        expect(among(time + 0.5)).toBeLessThan(among(time));
        expect(among(time - 0.5)).toBeGreaterThan(among(time));
      }
    });
    await fc.assert(property);
  });

  test("has any mode and age in its headers", async () => {
    const entry = fc.record({ path: fc.constant("a"), mode: fc.nat(0o777), age: fc.nat(9e8) });
    const property = fc.property(entry, async (written) => {
      expect(await entriesIn(chunksOf(archiveOf(written)))).toMatchObject([written]);
    });
    await fc.assert(property);
  });

  test("is read by the system's tar, and the other way round", async () => {
    const folder = folderOf();
    const input = await pack(folderOf(project));
    execFileSync("tar", ["-xf", "-", "-C", folder], { input, stdio: "pipe" });
    expect(treeOf(folder)).toEqual(project);
    expect(await unpack(execFileSync("tar", ["-cf", "-", "-C", folder, "."]))).toEqual(project);
  });

  test("leaves out what the caller skips", async () => {
    const folder = folderOf({ ".git/out": "-> /", a: "1" });
    const archive = await buffer(packFolder(folder, { skip: (path) => path === ".git" }));
    expect(await unpack(archive)).toEqual({ a: "1" });
  });

  test("has a relative link for an absolute one that points inside", async () => {
    const folder = folderOf({ a: "1", b: "/" });
    fs.symlinkSync(join(folder, "a"), join(folder, "b/link"));
    expect(await unpack(await pack(folder))).toEqual({ a: "1", "b/link": "-> ../a" });
  });

  test.each([top, "..", "../nowhere", "self/.."])(
    "cannot have a link that leaves (%#)",
    async (to) => {
      const packing = pack(folderOf({ self: "-> .", out: `-> ${to}` }));
      await expect(packing).rejects.toThrow(`/out" is a link to "${to}", which is outside`);
    },
  );

  test("cannot have a pipe, which would never end", async () => {
    const folder = folderOf();
    execFileSync("mkfifo", [join(folder, "pipe")]);
    await expect(pack(folder)).rejects.toThrow('/pipe" is a pipe or a device');
  });

  test.each<[string, string, (path: string) => void]>([
    ["grows", "a", (path) => fs.appendFileSync(path, "more")],
    ["shrinks", "a", (path) => fs.truncateSync(path, 10)],
    ["is overwritten", "a", (path) => fs.writeFileSync(path, "y", { flag: "r+" })],
    ["vanishes", "b", (path) => fs.rmSync(path)],
  ])("is refused if a file %s while it is read", async (_, name, change) => {
    const folder = folderOf({ a: "x".repeat(1e6), b: "" });
    fs.utimesSync(join(folder, "a"), 5, 5);
    const chunks = packFolder(folder);
    await chunks.next();
    change(join(folder, name));
    await expect(buffer(chunks)).rejects.toThrow(`/${name}" changed while it was being read`);
  });

  test.each([2 ** 33 - 1, 2 ** 33, 2 ** 40])("can have a file of %d bytes", async (size) => {
    const zeros = Buffer.alloc(2 ** 26);
    async function* archive() {
      yield archiveOf({ path: "huge", size }).subarray(0, -1_024);
      for (let at = 0; at < size; at += zeros.length) yield zeros;
      yield archiveOf({ path: "next" });
    }
    expect(await entriesIn(archive())).toMatchObject([{ size }, { path: "next" }]);
  });

  test("can have a path of any length", async () => {
    const paths = Array.from({ length: 1_100 }, (_, n) => `é${"x".repeat(n)}`);
    const entries = await entriesIn(chunksOf(archiveOf(...paths.map((path) => ({ path })))));
    expect(entries.map(({ path }) => path)).toEqual(paths);
  });
});

describe("an archive is refused", () => {
  const self = { path: "self", target: "." };
  test.each<[string, TestEntry[]]>([
    ['"../x" is outside the directory', [{ path: "../x" }]],
    ['"a/../../x" is outside the directory', [{ path: "a/../../x" }]],
    ['/x" is outside the directory', [{ path: join(top, "x") }]],
    ['"l" is a link to "/', [{ path: "l", target: top }]],
    ['"a/l" is a link to "../.."', [{ path: "a/l", target: "../.." }]],
    ['"././l" is a link to ".."', [{ path: "././l", target: ".." }]],
    ['"l" is a link to "self/.."', [self, { path: "l", target: "self/.." }]],
    ['"self/l" conflicts', [self, { path: "self/l", target: ".." }]],
    ['"l" conflicts', [{ path: "l", target: "x" }, { path: "l" }]],
    ['"a" conflicts', [{ path: "a" }, { path: "./a" }]],
    ['"h" is a hard link', [{ path: "h", type: entryType.hardLink, target: "../x" }]],
    [
      '"s" is not a file',
      [{ path: "p", type: entryType.pax, text: "22 GNU.sparse.major=1\n" }, { path: "s" }],
    ],
    ['"dev" is not a file', [{ path: "dev", type: "3" }]],
    [
      '"old-sparse" is not a file',
      [
        { path: long, text: "1" },
        { path: "old-sparse", type: "S", text: "1" },
      ],
    ],
    ['xxx" is not a file', [{ path: "x".repeat(150), type: "M", text: "the rest" }]],
    ['nnn" has a name of more than 255 bytes', [{ path: "n".repeat(300) }]],
    ['"a\\u0000b" has an invalid name', [{ path: "a\0b" }]],
    ['"." has an invalid name', [{ path: "." }]],
    ["exceeds maximum size", [{ path: "p", type: entryType.pax, size: 2 ** 32 }]],
  ])("with: %s", async (message, entries) => {
    await expect(unpack(archiveOf(...entries))).rejects.toThrow(message);
  });

  test.each([1, 511, 700, 65_536])(
    "only for its own sparse entry, and not for one in a file's content, in chunks of %d bytes",
    async (size) => {
      const sparse = { path: "s", type: "S", text: "1" };
      const inner = { path: long, text: archiveOf(sparse).toString() };
      const archive = archiveOf(inner, { path: "old", type: "\0" }, { path: "d/" }, sparse);
      const types = (await entriesIn(chunksOf(archive, size))).map(({ type }) => type);
      expect(types).toEqual([entryType.file, entryType.file, entryType.folder, "S"]);
    },
  );

  const good = archiveOf({ path: "a", text: "1" }, { path: long, text: "2" });

  test.each([0, 100, 512, 513, 1_024, 1_600, 3_072])("if it ends after %d bytes", async (size) => {
    await expect(unpack(good.subarray(0, size))).rejects.toThrow(/corrupt.* is truncated/);
  });

  test("if a header is damaged or zeroed", async () => {
    await expect(unpack(Buffer.from(good).fill(1, 1_030, 1_031))).rejects.toThrow(
      /corrupt.* header checksum/,
    );
    await expect(unpack(Buffer.from(good).fill(0, 1_024, 1_536))).rejects.toThrow(
      /corrupt.* Invalid tar header/,
    );
  });

  test("if data follows its end", async () => {
    await expect(unpack(Buffer.concat([good, good]))).rejects.toThrow("is corrupt");
  });

  test("with the error of its source, which fails within a file", async () => {
    const error = new Error("disconnected");
    async function* source() {
      yield archiveOf({ path: "a", size: 1e6 });
      throw error;
    }
    await expect(unpackFolder(source(), folderOf())).rejects.toBe(error);
  });

  test("and its source is closed", async () => {
    let isClosed = false;
    async function* source() {
      try {
        yield archiveOf({ path: "../a", size: 2 ** 40 });
        for (;;) yield Buffer.alloc(65_536);
      } finally {
        isClosed = true;
      }
    }
    await expect(unpackFolder(source(), folderOf())).rejects.toThrow("is outside");
    expect(isClosed).toBe(true);
  });

  test("if its source fails after the last entry, as for a wrong hash", async () => {
    async function* source() {
      yield good;
      throw new Error("wrong hash");
    }
    await expect(unpackFolder(source(), folderOf())).rejects.toThrow("wrong hash");
  });

  test("or stays in its folder, whatever its entries and its damage", async () => {
    const parts = fc.array(fc.constantFrom("a", "b", "a", ".", ".."), {
      minLength: 1,
      maxLength: 3,
    });
    const path = parts.map((all) => all.join("/"));
    const entries = fc.array(fc.record({ path, target: path }, { requiredKeys: ["path"] }));
    const property = fc.property(entries, fc.nat(4_000), fc.nat(255), async (all, at, byte) => {
      const archive = archiveOf({ path: long }, ...all);
      archive[at] = byte;
      await unpack(archive).catch((error: unknown) => expect(error).toBeInstanceOf(TarError));
    });
    await fc.assert(property, { numRuns: 200 });
  });
});
