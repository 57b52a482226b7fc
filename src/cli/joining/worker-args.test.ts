import { resolve } from "node:path";
import { Command } from "commander";
import { expect, test } from "vitest";
import { appOptions } from "../daemon/app-flags.ts";
import { chooseWords, wordsExcept } from "./worker-args.ts";

test("an app's options are remembered so that they work from another directory", () => {
  const typed = "--app jobs.js --import ./trace.js --env-file .env".split(" ");
  const command = appOptions(new Command()).parse(typed, { from: "user" });
  expect(wordsExcept(command, [])).toEqual([
    ...["--app", resolve("jobs.js"), "--import", "./trace.js"],
    ...["--env-file", resolve(".env"), "--app-dir", resolve()],
  ]);
});

test("the user is told when new options end the sandbox, and only then", () => {
  const warns = [["--cpus", "4"], ["--cpus", "4", "--sandbox"], []].map((given) => {
    const told: string[] = [];
    chooseWords(given, ["--sandbox"], (text) => told.push(text));
    return told.join().includes("without a sandbox");
  });
  expect(warns).toEqual([true, false, false]);
});
