// Finds the newest backup for `skein doctor --backup`, and checks whether it can be restored and what it lacks.

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Gap } from "../../master/storage/backup/blobs.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { listed, shortId } from "../../text/format.ts";

export interface FoundBackup {
  readonly file: string;
  readonly ageMs: number;
  /** Why the backup cannot be restored. Undefined if all its hashes match. */
  readonly failure?: string | undefined;
  /** What the cluster needs and the backup lacks. Undefined if it is complete. */
  readonly gaps?: readonly Gap[] | undefined;
  /** The age of the newest sound backup, if this one is damaged or incomplete. */
  readonly soundAgeMs?: number | undefined;
}

/** How many older backups to verify. Each one must be read in full. */
const readMax = 3;

/** Checks a backup file, or the newest backup in a folder. Other files in the folder are ignored. */
export async function newestBackup(path: string, now: number): Promise<FoundBackup | "none"> {
  const found = await stat(path).catch(() => undefined);
  if (!found) return "none";
  if (found.isFile()) return inspect(path, now);
  const { isPack } = await import("../../master/storage/backup/pack.ts");
  const times = new Map<string, number>();
  for (const name of await readdir(path)) {
    const file = join(path, name);
    const one = await stat(file).catch(() => undefined);
    if (one?.isFile() && (await isPack(file).catch(() => false))) times.set(file, one.mtimeMs);
  }
  const files = [...times].toSorted((a, b) => b[1] - a[1]).map(([file]) => file);
  const [first, ...older] = files;
  if (first === undefined) return "none";
  const newest = await inspect(first, now);
  if (isSound(newest)) return newest;
  for (const file of older.slice(0, readMax)) {
    const one = await inspect(file, now);
    if (isSound(one)) return { ...newest, soundAgeMs: one.ageMs };
  }
  return newest;
}

function isSound({ failure, gaps }: FoundBackup): boolean {
  return failure === undefined && gaps === undefined;
}

async function inspect(file: string, now: number): Promise<FoundBackup> {
  const { checkBackupFile } = await import("../../master/storage/backup/check.ts");
  const ageMs = Math.max(0, Math.round(now - (await stat(file)).mtimeMs));
  try {
    const gaps = await checkBackupFile(file);
    return { file, ageMs, ...(gaps.length > 0 && { gaps }) };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return { file, ageMs, failure: error instanceof SkeinError ? why : `${file}: ${why}` };
  }
}

const gapsShownMax = 20;

const gapTexts: Readonly<Record<Gap["kind"], (name: string) => string>> = {
  archive: (ranges) => `the ids, steps and results of batches ${ranges}`,
  name: (name) => `the data named ${JSON.stringify(name)}`,
  schedule: (name) => `code or inputs of schedule ${name}`,
  service: (name) => `code or files of service ${name}`,
  job: (id) => `data of the unfinished job ${shortId(id)}`,
  saves: (id) => `checkpoints of job ${shortId(id)}`,
  results: (id) => `results of job ${shortId(id)} that another job needs`,
};

/** Completes "It lacks …". */
export function gapsText(gaps: readonly Gap[]): string {
  const phrases = gaps.map(({ kind, name }) => gapTexts[kind](name));
  return listed(phrases, gapsShownMax);
}
