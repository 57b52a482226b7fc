import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { recordOutputs, savedOutputs } from "./saved-outputs.ts";
import { staleFiles } from "./stale-files.ts";

const names = [
  "out/1/a",
  "out/1/old",
  "out/2/a",
  "out/.hidden",
  ...["part1.txt", "part2.txt", "notes.txt", "a.jpg", "b.jpg"].map((name) => `mixed/${name}`),
  "a.jpg",
  "b.jpg",
  "c.jpg",
  "f1.png",
  "f20.png",
  "logo.png",
  "notes",
];

test.each<[string, string[], string[]]>([
  ["out", ["out/1/a"], ["2"]],
  ["out/.", ["out/1/a", "out/1/old", "out/2/a"], []],
  ["out", [], []],
  ["mixed", ["mixed/part1.txt"], ["part2.txt"]],
  ["mixed", ["mixed/a.jpg"], []],
  [".", [], []],
  [".", ["a.jpg", "b.jpg"], []],
  [".", ["f1.png"], ["f20.png"]],
])(
  "in %s, beside the outputs %j, their numbers make these stale: %j",
  async (folder, written, stale) => {
    const at = await folderWith(Object.fromEntries(names.map((name) => [name, ""])));
    expect(staleFiles(folder, written, [], at()).stale).toEqual(stale);
  },
);

test("the outputs that an earlier run has saved are stale, but the user's own files are not", async () => {
  const at = await folderWith({
    "out/a.txt": "",
    "out/b.txt": "",
    "out/sub/c": "",
    "out/notes.txt": "",
  });
  const env = { XDG_STATE_HOME: at("state") };
  recordOutputs(at("out"), [at("out/a.txt"), at("out/b.txt"), at("out/deleted")], env);
  recordOutputs(at("out"), [at("out/sub/c")], env);
  expect(staleFiles("out", ["out/a.txt"], savedOutputs(at("out"), env), at())).toEqual({
    stale: ["b.txt", "sub"],
    others: ["notes.txt"],
  });
});
