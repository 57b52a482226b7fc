import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { isTemporaryDisk } from "./temporary-disk.ts";

test.skipIf(!existsSync("/dev/shm"))("a directory in memory is temporary (needs /dev/shm)", () => {
  expect(isTemporaryDisk("/dev/shm/not/created/yet", {})).toBe(true);
});

test("SKEIN_DISK overrides what is detected, and a misspelled value is refused", () => {
  expect(isTemporaryDisk(".", {}, { isCache: true })).toBe(true);
  expect(isTemporaryDisk(".", { SKEIN_DISK: "durable" }, { isCache: true })).toBe(false);
  expect(isTemporaryDisk(".", { SKEIN_DISK: "temporary" })).toBe(true);
  expect(() => isTemporaryDisk(".", { SKEIN_DISK: "temp" })).toThrow("SKEIN_DISK");
});
