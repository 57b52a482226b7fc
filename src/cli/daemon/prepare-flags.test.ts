import { Command } from "commander";
import { expect, test } from "vitest";
import { prepareOf, prepareOptions, prepareWords } from "./prepare-flags.ts";

test("`skein up` hands its workers the options that it was given", () => {
  for (const words of [[], ["--no-prepare", "--prepare-env", "A", "--environments-max", "1GiB"]]) {
    const command = prepareOptions(new Command()).parse(words, { from: "user" });
    expect(prepareWords(command.opts())).toEqual(words);
  }
});

test.each([
  [{ prepareEnv: ["KEY=secret"] }, /^--prepare-env expects one name, without a value\.$/],
  [{ prepareEnv: ["SKEIN_TOKEN"] }, /cannot be restricted to builds/],
  [{ prepareEnv: ["A"], passEnv: ["A"] }, /cannot be restricted to builds/],
  [{ environmentsMax: "0" }, /must be greater than 0/],
  [{ environmentsMax: "much" }, /--environments-max/],
])("%j is refused", (flags, why) => {
  expect(() => prepareOf(flags)).toThrow(why);
});
