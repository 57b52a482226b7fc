import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { isNoSpace } from "./no-space.ts";
import { isSqliteNoSpace } from "./sqlite-code.ts";

const system = (code: string) => Object.assign(new Error("failed"), { code });
const sqlite = (errcode: number) => Object.assign(new Error("failed"), { errcode });

test("a full disk, a used-up quota and a limit on files are lack of space, and nothing else is", () => {
  for (const code of ["ENOSPC", "EDQUOT", "EFBIG"]) expect(isNoSpace(system(code))).toBe(true);
  const asNodeSaysIt = { code: "Unknown system error", errno: -constants.errno.EDQUOT };
  expect(isNoSpace(Object.assign(new Error("failed"), asNodeSaysIt))).toBe(true);
  for (const code of ["EIO", "EROFS", "ENOENT"]) expect(isNoSpace(system(code))).toBe(false);
});

test("where SQLite does not say why a write failed, a write beside the database does, and leaves nothing there", () => {
  const folder = mkdtempSync(join(tmpdir(), "skein-room-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "a.db");
  expect(isSqliteNoSpace(sqlite(13), path)).toBe(true);
  expect(isSqliteNoSpace(sqlite(778), path)).toBe(false);
  expect(isSqliteNoSpace(sqlite(1034), path)).toBe(false);
  expect(readdirSync(folder)).toEqual([]);
});
