import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { pack } from "../../master/storage/backup/pack.ts";
import { newestBackup } from "./backups.ts";

const now = Date.now();
let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "skein-backups-"));
});
afterEach(() => rmSync(dir, { recursive: true }));

async function backup(name: string, ageMs: number): Promise<string> {
  const part = join(dir, "part");
  writeFileSync(part, "x".repeat(5_000));
  const file = join(dir, name);
  await pack(file, new Map([["history/part", part]]), { format: 1 });
  setAge(file, ageMs);
  return file;
}

function setAge(file: string, ageMs: number): void {
  utimesSync(file, new Date(now - ageMs), new Date(now - ageMs));
}

test("the newest backup of a folder is found among other files", async () => {
  await backup("old", 9_000);
  const file = await backup("new", 4_000);
  expect(await newestBackup(dir, now)).toEqual({ file, ageMs: 4_000 });
});

test("one that was cut or changed is told, with the age of the newest sound one", async () => {
  await backup("old", 9_000);
  const file = await backup("new", 4_000);
  const bytes = readFileSync(file);
  const flipped = Buffer.from(bytes);
  flipped[2_500] = 0;
  for (const [damaged, why] of [
    [bytes.subarray(0, 3_000), /is truncated/],
    [bytes.subarray(0, -1), /is truncated/],
    [flipped, /hash of history\/part/],
  ] as const) {
    writeFileSync(file, damaged);
    setAge(file, 4_000);
    const found = await newestBackup(dir, now);
    expect(found).toMatchObject({ file, failure: expect.stringMatching(why), soundAgeMs: 9_000 });
  }
});

test("a file that is no backup is none, also when it is named", async () => {
  const file = join(dir, "notes.txt");
  writeFileSync(file, "backups are made at night");
  expect(await newestBackup(dir, now)).toBe("none");
  expect(await newestBackup(file, now)).toMatchObject({
    failure: expect.stringMatching(/it is not a backup/),
  });
  expect(await newestBackup(join(dir, "missing"), now)).toBe("none");
});
