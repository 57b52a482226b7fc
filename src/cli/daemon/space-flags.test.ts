import { Command } from "commander";
import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { spaceBytes, spaceOptions, spaceWords } from "./space-flags.ts";

const parse = (...words: string[]) =>
  spaceOptions(new Command()).parse(words, { from: "user" }).opts();

test("the history's size reaches a master as it was typed", () => {
  expect(spaceWords(parse("--history", "20GiB"))).toEqual(["--history", "20GiB"]);
  expect(spaceBytes(parse("--history", "1.5GB")).historyBytes).toBe(1.5e9);
  expect([spaceWords(parse()), spaceBytes(parse()).historyBytes]).toEqual([[], undefined]);
});

test.each([
  ["20", "is not a valid size"],
  ["7d", "is not a valid size"],
  ["-1GiB", "is not a valid size"],
  ["0", "is too small"],
  ["63MiB", "is too small"],
])("--history %s is refused while the line is parsed", (size, why) => {
  expect(() => parse("--history", size)).toThrow(why);
});

test.each([
  ["--history", pastLimits.historyBytesMin],
  ["--archive", pastLimits.archiveBytesMin],
  ["--database-max", limits.databaseBytesMin],
])("%s accepts its documented minimum, and nothing less", (flag, bytes) => {
  const least = `${bytes / 1_024}KiB`;
  expect(spaceWords(parse(flag, least))).toEqual([flag, least]);
  expect(() => parse(flag, `${bytes / 1_024 - 1}KiB`)).toThrow("is too small");
});

test("the archive's size reaches a master too, unless it is no size or too little", () => {
  const flags = parse("--archive", "50GiB", "--history", "1GiB");
  expect(spaceWords(flags)).toEqual(["--history", "1GiB", "--archive", "50GiB"]);
  expect(spaceBytes(flags).archiveBytes).toBe(50 * 2 ** 30);
  expect(() => parse("--archive", "30d")).toThrow("is not a valid size");
  expect(() => parse("--archive", "15MiB")).toThrow("--archive: 15MiB is too small");
});

test("the database's room comes from its option or its variable, and must be a size", () => {
  expect(() => parse("--database-max", "1MiB")).toThrow("--database-max: 1MiB is too small");
  expect(() => parse("--master-memory", "100MiB")).toThrow("--master-memory: 100MiB is too small");
  expect(spaceBytes({}, { SKEIN_MASTER_MEMORY: "1GB" }).memoryBytes).toBe(1e9);
  const env = { SKEIN_DATABASE_MAX: "2GB" };
  expect(spaceBytes({}, env).databaseBytes).toBe(2e9);
  expect(spaceBytes(parse("--database-max", "3GB"), env).databaseBytes).toBe(3e9);
  expect(spaceWords(parse("--database-max", "3GB"))).toEqual(["--database-max", "3GB"]);
  expect(() => spaceBytes({}, { SKEIN_DATABASE_MAX: "much" })).toThrow("is not a valid size");
});
