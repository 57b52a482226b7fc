import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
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
  ["out", ["out/1/a"], ["1/old", "2"]],
  ["out/.", ["out/1/a", "out/1/old", "out/2/a"], []],
  ["out", [], []],
  ["mixed", ["mixed/part1.txt"], ["part2.txt"]],
  ["mixed", ["mixed/a.jpg"], ["b.jpg"]],
  [".", [], []],
  [".", ["a.jpg", "b.jpg"], []],
  [".", ["f1.png"], ["f20.png"]],
])(
  "in %s, beside the outputs %j, these are taken for stale: %j",
  async (folder, written, stale) => {
    const at = await folderWith(Object.fromEntries(names.map((name) => [name, ""])));
    expect(staleFiles(folder, written, at()).stale).toEqual(stale);
  },
);
