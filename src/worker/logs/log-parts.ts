// The files of a rolling log, which keeps only its newest output. A replica has one, because it never ends.
//
//   <dataDir>/logs/<job>/<task>.<attempt>.parts/<position of the first byte>
//
// Positions keep rising when the oldest part is removed. Each part begins with a whole record.

import type { Stats } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { cutRecords, logStart } from "../../protocol/log-push.ts";
import { readRange } from "./read-range.ts";

export const partsSuffix = ".parts";

/** The folder of the parts, for the file that an ordinary log of the same attempt would have. */
export function partsFolder(file: string): string {
  return file.replace(/\.log$/, partsSuffix);
}

export interface FoundBytes {
  /** Above the position that was asked for, if the output there has been dropped. */
  readonly offset: number;
  /** Whole records. There are none at the end of the log. */
  readonly bytes: Uint8Array;
}

/** Reads from a record's position. Returns undefined if there is no such log. */
export async function readParts(
  folder: string,
  from: number,
  bytesMax: number,
): Promise<FoundBytes | undefined> {
  const starts = await startsIn(folder);
  const first = Math.max(
    0,
    starts.findLastIndex((start) => start <= from),
  );
  for (const start of starts.slice(first)) {
    const offset = Math.max(from, start);
    const bytes = await readRecords(join(folder, String(start)), offset - start, bytesMax);
    if (bytes.length > 0) return { offset, bytes };
  }
  return starts.length > 0 ? { offset: from, bytes: new Uint8Array(0) } : undefined;
}

async function readRecords(file: string, from: number, bytesMax: number): Promise<Uint8Array> {
  const bytes = (await readRange(file, from, bytesMax)) ?? new Uint8Array(0);
  return bytes.subarray(0, cutRecords(bytes, bytesMax, logStart).length);
}

/** Describes a log of either kind, if it exists. `size` is the position of its end. */
export function statLog(path: string): Promise<Facts | undefined> {
  return path.endsWith(partsSuffix) ? statParts(path) : stat(path).catch(() => undefined);
}

type Facts = Pick<Stats, "size" | "blocks" | "mtimeMs">;

async function statParts(folder: string): Promise<Facts> {
  const all = { size: 0, blocks: 0, mtimeMs: 0 };
  for (const start of await startsIn(folder)) {
    const part = await stat(join(folder, String(start))).catch(() => undefined);
    if (!part) continue;
    all.size = start + part.size;
    all.blocks += part.blocks;
    all.mtimeMs = part.mtimeMs;
  }
  return all;
}

async function startsIn(folder: string): Promise<number[]> {
  const names = await readdir(folder).catch(() => []);
  return names
    .map(Number)
    .filter(Number.isSafeInteger)
    .toSorted((a, b) => a - b);
}
