// Finds the newest backup for `skein doctor --backup`, and checks whether it can be restored.

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { SkeinError } from "../../protocol/errors.ts";

export interface FoundBackup {
  readonly file: string;
  readonly ageMs: number;
  /** Why the backup cannot be restored. Undefined if all its hashes match. */
  readonly trouble?: string | undefined;
  /** The age of the newest intact backup, if this one is damaged. */
  readonly soundAgeMs?: number | undefined;
}

/** How many older backups to verify. Each one must be read in full. */
const readMax = 3;

/** Checks a backup file, or the newest backup in a folder. Other files in the folder are ignored. */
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
