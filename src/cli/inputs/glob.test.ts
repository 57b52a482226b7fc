import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { glob, spelledGlob } from "./glob.ts";

let cwd = "";
beforeAll(async () => {
  cwd = await mkdtemp(join(tmpdir(), "skein-glob [1] \\ {a,b}-"));
  const files = ["a.jpg", "B.jpg", ".c.jpg", "sub/d.png", ".git/e.png", "folder.jpg/f"];
  for (const name of [
    ...files,
    "photo (1).gif",
    "photo [1] a.gif",
    "{x}.gif",
    "!.gif",
    "[2026]/f08.tif",
    "[2026]/f10.tif",
  ]) {
    await mkdir(dirname(join(cwd, name)), { recursive: true });
    await writeFile(join(cwd, name), "");
  }
  await symlink("a.jpg", join(cwd, "link.jpg"));
  await symlink("missing", join(cwd, "broken.jpg"));
  await symlink("sub", join(cwd, "linked"));
});
afterAll(() => rm(cwd, { recursive: true }));

test.each([
  ["matches visible files and links to files, sorted", "*.jpg", ["B.jpg", "a.jpg", "link.jpg"]],
  ["skips hidden files with brackets too", "[!a]*.jpg", ["B.jpg", "link.jpg"]],
  ["skips hidden folders with brackets too", "[!a]git/*", []],
  ["matches an explicit leading dot", ".*/*", [".git/e.png"]],
  ["follows a linked folder with *", "*/*.png", ["linked/d.png", "sub/d.png"]],
  ["skips linked and hidden folders with **", "**/*.png", ["sub/d.png"]],
  ["may be absolute", "$PWD/sub/*", ["sub/d.png"]],
  ["may contain ..", "sub/../a*", ["a.jpg"]],
  ["takes parentheses literally", "* (1).gif", ["photo (1).gif"]],
  ["takes extended patterns literally", "*(a|B).jpg", []],
  ["lets brackets also match themselves", "* [1] [ab].gif", ["photo [1] a.gif"]],
  ["takes braces without a comma literally", "{x}*", ["{x}.gif"]],
  ["takes a leading ! literally", "!*", ["!.gif"]],
  ["takes a folder that exists literally", "[2026]/*8.tif", ["[2026]/f08.tif"]],
  ["selects folders with a final /", "*/", ["[2026]", "folder.jpg", "linked", "sub"]],
  ["selects the folders below with **/", "**/", ["[2026]", "folder.jpg", "sub"]],
  ["follows a link that is named after **", "**/linked/*", ["linked/d.png"]],
  ["counts in braces, with their zeros", "*/f{08..10}.tif", ["[2026]/f08.tif", "[2026]/f10.tif"]],
  ["leaves out the names in braces that do not exist", "{a,z}.jpg", ["a.jpg"]],
])("a pattern %s", async (_, pattern, names) => {
  const found = await glob(pattern.replace("$PWD", cwd), cwd, () => {});
  expect(found).toEqual(names.map((name) => join(cwd, name)));
});

test.each(["\n", "\r", "\u2028", "🎉"])("every wildcard matches %j", async (name) => {
  const folder = await mkdtemp(join(cwd, ".odd-"));
  await mkdir(join(folder, name));
  await writeFile(join(folder, name, name), "");
  for (const pattern of ["**", "**/*", "*/*", "?/[![:alpha:]]", `*/[9-0${name}]`])
    expect(await glob(pattern, folder, () => {})).toEqual([join(folder, name, name)]);
});

test("a match in a folder whose name is not UTF-8 is refused", async () => {
  const folder = await mkdtemp(join(cwd, ".latin-"));
  const at = (name: string) => Buffer.concat([Buffer.from(folder), Buffer.from(name, "latin1")]);
  await mkdir(at("/Köln"));
  await writeFile(at("/Köln/f.txt"), "");
  for (const pattern of ["**/*.txt", "*/*.txt", "*/f.txt"])
    await expect(glob(pattern, folder, () => {})).rejects.toThrow("is not UTF-8");
  expect(await glob("**/*.png", folder, () => {})).toEqual([]);
});

test("a pattern reports the broken links that could match", async () => {
  const folder = await mkdtemp(join(cwd, ".unreadable-"));
  await symlink("cycle", join(folder, "cycle"));
  await symlink("missing", join(folder, "a.txt"));
  await symlink("missing", join(folder, "a.png"));
  const notices: string[] = [];
  await glob("{*,*/*}.txt", folder, (text) => notices.push(text));
  expect(notices).toEqual([
    expect.stringContaining('a.txt", which is a broken link'),
    expect.stringContaining('cycle", which is a broken link'),
  ]);
});

test("a pattern is refused if it could match in a directory that cannot be read", async () => {
  const folder = await mkdtemp(join(cwd, ".unreadable-"));
  // Unlike permissions, a name that is too long also stops root.
  await symlink("x".repeat(300), join(folder, "closed"));
  await writeFile(join(folder, "a.txt"), "");
  await expect(glob("{*,*/*}.txt", folder, () => {})).rejects.toThrow('closed" cannot be read');
  expect(await glob("*.txt", folder, () => {})).toEqual([join(folder, "a.txt")]);
});

test("** reports the linked folders that it skips", async () => {
  const notices: string[] = [];
  await glob("**/linked/*", cwd, (text) => notices.push(text));
  expect(notices).toEqual([]);
  await glob("**/*.png", cwd, (text) => notices.push(text));
  expect(notices).toEqual([expect.stringContaining('linked", because ** does not follow links')]);
});

test("a pattern finds the names that its wildcards describe, whatever else is in them", async () => {
  const folder = await mkdtemp(join(cwd, ".names-"));
  const letters = fc.constantFrom(..."ab.ü ()!+@^$|,\"'-}#~".split(""));
  const names = [
    ...new Set(
      await fc.sample(fc.string({ unit: letters, minLength: 1, maxLength: 4 }), {
        numRuns: 150,
      }),
    ),
  ].filter((name) => !name.startsWith("."));
  await Promise.all(names.map((name) => writeFile(join(folder, name), "")));
  const wildcards = fc.array(fc.constantFrom("", "", "?", "*", "[!a]"), {
    minLength: 4,
    maxLength: 4,
  });
  const expressions: Record<string, string> = { "?": ".", "*": ".*", "[!a]": "[^a]" };
  const property = fc.property(fc.constantFrom(...names), wildcards, async (name, marks) => {
    const pieces = name.split("").map((letter, i) => marks[i] || letter);
    const source = pieces.map((piece) => expressions[piece] ?? `[${piece.replace("^", "\\^")}]`);
    const wanted = names.filter((one) => new RegExp(`^${source.join("")}$`).test(one));
    const found = await glob(pieces.join(""), folder, () => {});
    expect(found).toEqual(wanted.toSorted().map((one) => join(folder, one)));
  });
  await fc.assert(property, { numRuns: 200 });
});

test("a pattern expands as in bash", async () => {
  const folder = await mkdtemp(join(cwd, ".bash-"));
  const letters = fc.constantFrom(..."a a b B 1 . - ü 🎉 ( | ) ! ] * @ # \\ \n".split(" "), " ");
  const name = fc.string({ unit: letters, minLength: 1, maxLength: 3 });
  const paths = fc.array(
    name.filter((one) => !/^\.\.?$/.test(one)),
    { minLength: 1, maxLength: 2 },
  );
  await mkdir(join(folder, "abab/b"), { recursive: true });
  await symlink("abab", join(folder, "baba"));
  await symlink("missing", join(folder, "aaaa"));
  const files = (await fc.sample(paths, { seed: 1, numRuns: 100 })).map((parts) =>
    join(folder, ...parts),
  );
  for (const file of files) await mkdir(dirname(file), { recursive: true });
  const folders = new Set(files.map((file) => dirname(file)));
  for (const file of files) if (!folders.has(file)) await writeFile(file, "");

  const wildcards =
    String.raw`* * * * ? ? [ab] [!a] [^b] [a-c] [c-a] []a] [!]] [a-] [.] [\]] [🎉ü] [\(\|\)]
    [[:alpha:]] [[:upper:][:digit:]] [![:alnum:]] [[:space:]]`.split(/\s+/);
  const others = String.raw`a b . ü @ \* \\ \( \! \# \. {a,b} {,.} {1..2} {a,{b,?}}`.split(" ");
  const [wildcard, any] = [
    fc.constantFrom(...wildcards),
    fc.constantFrom("", ...wildcards, ...others),
  ];
  const segment = fc.oneof(
    fc.constantFrom("*", "**"),
    fc.tuple(any, wildcard, any).map((parts) => parts.join("")),
  );
  const pattern = fc.array(segment, { minLength: 1, maxLength: 2 }).map((parts) => parts.join("/"));
  const patterns = [...new Set(await fc.sample(pattern, { seed: 1, numRuns: 600 }))];

  const lines = patterns.map((one) => String.raw`printf '%s\0' ${one}; printf '\1'`);
  const printed = execFileSync("bash", ["-O", "globstar", "-O", "nullglob"], {
    cwd: folder,
    env: { PATH: process.env["PATH"], LC_ALL: "C.UTF-8" },
    input: lines.join("\n"),
    encoding: "utf8",
  }).split("\x01");
  const sorted = (names: string[] = []) => [...new Set(names.filter(Boolean))].toSorted();
  for (const [i, one] of patterns.entries()) {
    const found = await spelledGlob(one, folder, () => {});
    expect(sorted(found.flat()), one).toEqual(sorted(printed[i]?.split("\0")));
  }
});
