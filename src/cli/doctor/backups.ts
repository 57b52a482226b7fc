// Backups on a disk, as `skein doctor --backup` sees them: which is the newest, and whether it could be restored.

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { SkeinError } from "../../protocol/errors.ts";

export interface FoundBackup {
  readonly file: string;
  readonly ageMs: number;
  /** Why it could not be restored; undefined when all its hashes are right. */
  readonly trouble?: string | undefined;
  /** Age of the newest one that could be, where this one could not. */
  readonly soundAgeMs?: number | undefined;
}

/** Reading one takes as long as the disk needs for it. */
const readMax = 3;

/** A file, or the newest backup in a folder of them. Other files in it are passed over. */
export async function newestBackup(path: string, now: number): Promise<FoundBackup | "none"> {
  const found = await stat(path).catch(() => undefined);
  if (!found) return "none";
  if (found.isFile()) return look(path, now);
  const { isPack } = await import("../../master/backup/pack.ts");
  const times = new Map<string, number>();
  for (const name of await readdir(path)) {
    const file = join(path, name);
    const one = await stat(file).catch(() => undefined);
    if (one?.isFile() && (await isPack(file).catch(() => false))) times.set(file, one.mtimeMs);
  }
  const files = [...times].toSorted((a, b) => b[1] - a[1]).map(([file]) => file);
  const [first, ...older] = files;
  if (first === undefined) return "none";
  const newest = await look(first, now);
  if (newest.trouble === undefined) return newest;
  for (const file of older.slice(0, readMax)) {
    const { trouble, ageMs } = await look(file, now);
    if (trouble === undefined) return { ...newest, soundAgeMs: ageMs };
  }
  return newest;
}

async function look(file: string, now: number): Promise<FoundBackup> {
  const { checkPack } = await import("../../master/backup/pack.ts");
  const ageMs = Math.max(0, Math.round(now - (await stat(file)).mtimeMs));
  try {
    await checkPack(file);
    return { file, ageMs };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return { file, ageMs, trouble: error instanceof SkeinError ? why : `${file}: ${why}` };
  }
}
