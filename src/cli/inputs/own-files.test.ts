import { symlink } from "node:fs/promises";
import { relative } from "node:path";
import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { commandArguments } from "../../values/command-input.ts";
import { inputLabel } from "../../display/input-label.ts";
import { filesIn, InputFile, replaceFiles } from "./input-file.ts";
import { fillCommand } from "./placeholders.ts";

const names = ["work/r/a.fq", "work/r/a.fq.bai", "work/s/a.fq", "far/a.fq", "far/a.fq.bai"];
const tree = () => folderWith(Object.fromEntries([...names, "far/d/e"].map((name) => [name, ""])));

/** Returns the arguments of `x WORDS`, and the source of each file by its path in the task's directory. */
async function planned(at: (name?: string) => string, words: string, paths: string, item: unknown) {
  const ownPaths = paths.split(" ").map((template) => ({ template }));
  const options = { ownPaths, cwd: at("work") };
  const command = await fillCommand(["x", ...words.split(" ")], [item], options);
  const { value: input } = await command.items[Symbol.asyncIterator]().next();
  const json = JSON.stringify(replaceFiles(input, ({ name }) => name));
  const files = filesIn(input).map(({ name, path }) => [name, relative(at(), path)]);
  const args = commandArguments(command, json).slice(1);
  return { args, files: Object.fromEntries(files), label: inputLabel(json) };
}

test("files of one name arrive at the relative paths in their cells", async () => {
  const row = { id: "1", a: "r/a.fq", b: "./s//a.fq" };
  expect(await planned(await tree(), "{a} {b}", "{a} {b} {a}.bai", row)).toEqual({
    args: ["r/a.fq", "./s//a.fq"],
    files: { "r/a.fq": "work/r/a.fq", "s/a.fq": "work/s/a.fq", "r/a.fq.bai": "work/r/a.fq.bai" },
    label: "id=1 a=r/a.fq b=./s//a.fq",
  });
});

test("a cell that is absolute or has .. is rewritten for the command and for its neighbors", async () => {
  const at = await tree();
  const far = `_${at("far/a.fq")}`;
  for (const b of [at("far/a.fq"), "../far/a.fq"]) {
    const row = { a: at("work/r/a.fq"), b };
    expect(await planned(at, "{a} {2} {b.}.fq", "{a} {b} {b}.bai", row)).toMatchObject({
      args: ["r/a.fq", far, far],
      files: { "r/a.fq": "work/r/a.fq", [far]: "far/a.fq", [`${far}.bai`]: "far/a.fq.bai" },
    });
  }
});

test("the source of a file does not depend on the cells that an earlier --in rewrote", async () => {
  const at = await tree();
  const { files } = await planned(at, "{a}", "{a} {d}/{a}.bai", { a: "../far/a.fq", d: at("far") });
  expect(Object.values(files)).toEqual(["far/a.fq", "far/a.fq.bai"]);
});

test(".. after a link leads where it does for the system", async () => {
  const at = await tree();
  await symlink(at("far/d"), at("work/r/link"));
  const { files } = await planned(at, "{}", "{}", "r/link/../a.fq");
  expect(Object.values(files)).toEqual(["far/a.fq"]);
});

test("the index of a file that a pattern matched elsewhere lies beside it", async () => {
  const at = await tree();
  const file = new InputFile(at("far/a.fq"), "a.fq", false);
  expect(await planned(at, "{/.}", "{}.bai {}", file)).toEqual({
    args: ["a"],
    files: { "a.fq": "far/a.fq", "a.fq.bai": "far/a.fq.bai" },
    label: "a.fq",
  });
});

test("an empty cell sends nothing, and a folder includes the files in it", async () => {
  const { files } = await planned(await tree(), "{a}", "{a} {b}.bai {a//}", { a: "r/a.fq", b: "" });
  expect(files).toEqual({ r: "work/r" });
});

test("an empty cell in place of a file's name does not send the folder around it", async () => {
  const row = { a: "a.fq", b: "", d: "s" };
  const { files } = await planned(await tree(), "{a}", "r/{a} r/{b} {d}/{b}/", row);
  expect(files).toEqual({ "r/a.fq": "work/r/a.fq" });
});

test.each([
  ["{a}.csi", 'input 1: there is no file or directory "r/a.fq.csi"'],
  ["{b}", "{b} names no input or column"],
  ["../far/{a/}", "not inside the task's directory"],
  ["{a//}/..", "not inside the task's directory"],
  ["{c//}", "the task's directory itself"],
])("--in %s is refused", async (path, message) => {
  const row = { a: "r/a.fq", c: "x" };
  await expect(planned(await tree(), "{a}", path, row)).rejects.toThrow(message);
});

test("two different files for one path are refused", async () => {
  const at = await tree();
  const file = new InputFile(at("far/a.fq"), "r/a.fq", false);
  await expect(planned(at, "{}", "r/{/}", file)).rejects.toThrow('would both be at "r/a.fq"');
});
