import { basename } from "node:path";
import { expect, test } from "vitest";
import { fileTag } from "../../protocol/data/values.ts";
import { FilesToSave } from "../../sdk/data/save-files.ts";
import { NameClaims } from "./name-claims.ts";
import { addValue } from "./save-files.ts";

const file = (name: string) => fileTag({ name, hash: "a".repeat(64), size: 1, encoding: "bytes" });

test("the files of one result in a downloaded value get the same number", () => {
  const files = new FilesToSave("out", () => false);
  const value = [{ text: file("d.txt") }, { text: file("d.txt"), more: [file("d.meta")] }];
  addValue(JSON.stringify(value), files);
  expect(files.paths.map((path) => basename(path))).toEqual(["d.txt", "d-2.txt", "d-2.meta"]);
});

test("a file that moves to its task's directory takes its companions along", () => {
  const claims = new NameClaims(() => false);
  claims.claim(0, "d.txt", "first");
  const names = ["d.meta", "d.txt", "2.csv"];
  const displaced = claims.displaced(new Map(names.map((name) => [name, "second"])));
  const saved = names.map((name) => claims.claim(1, name, "second", displaced.has(name)).name);
  expect(saved).toEqual(["task-1/d.meta", "task-1/d.txt", "2.csv"]);
});
