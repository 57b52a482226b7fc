import { chmodSync, cpSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openSqliteJournal } from "../sqlite.ts";
import { hasBirthTime } from "./identity.ts";

test("a journal keeps its identity when it is renamed or its mode changes, and a copy has another", async () => {
  const root = mkdtempSync(join(tmpdir(), "skein-identity-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const identityIn = async (folder: string) => {
    await using journal = await openSqliteJournal({ path: join(root, folder, "journal.db") });
    return await journal.identity();
  };
  const original = await identityIn("a");
  renameSync(join(root, "a"), join(root, "b"));
  chmodSync(join(root, "b", "journal.db"), 0o640);
  expect(await identityIn("b")).toEqual(original);
  cpSync(join(root, "b"), join(root, "c"), { recursive: true, preserveTimestamps: true });
  expect(await identityIn("c")).not.toEqual(original);
});

test("a birth time that is zero or only stands for the ctime is not used", () => {
  const at = (birthtimeNs: bigint, ctimeNs: bigint) => ({ birthtimeNs, ctimeNs });
  expect(hasBirthTime(at(0n, 5n), at(0n, 6n))).toBe(false);
  expect(hasBirthTime(at(5n, 5n), at(6n, 6n))).toBe(false);
  expect(hasBirthTime(at(5n, 5n), at(4n, 6n))).toBe(true);
});
