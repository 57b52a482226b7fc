import { expect, test } from "vitest";
import { chooseWords } from "./worker-words.ts";

test("the user is told when new options end the sandbox, and only then", () => {
  const warns = [["--cpus", "4"], ["--cpus", "4", "--sandbox"], []].map((given) => {
    const told: string[] = [];
    chooseWords(given, ["--sandbox"], (text) => told.push(text));
    return told.join().includes("without a sandbox");
  });
  expect(warns).toEqual([true, false, false]);
});
