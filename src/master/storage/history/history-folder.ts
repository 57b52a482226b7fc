// Opens a history folder: checks its owner, lists its segments, and cleans up after a crash.

import { existsSync } from "node:fs";
import { mkdir, open, readdir, readFile, rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import type { Log } from "../../../lib/log.ts";
import { writeWhole } from "../../../lib/files/whole-file.ts";
import { StoreError } from "../store-error.ts";
import { isPlainName, scanRecords, sealedFromName, spanOf, type Segment } from "./segment.ts";

const marker = "owner";
/** Its name up to 0.7.0. Inside a project, a new file with this extension makes nodemon restart the application. */
const olderMarker = "history.json";
const version = 1;

/** Returns the segments in order. Truncates each plain segment to its last complete record. */
export async function openFolder(dir: string, journalId: string, log: Log): Promise<Segment[]> {
  await mkdir(dir, { recursive: true });
  await checkOwner(dir, journalId);
  const sealed: Segment[] = [];
  const plain: Segment[] = [];
  for (const name of await readdir(dir)) {
    if (/\.(draft|unfinished)$/.test(name)) await rm(join(dir, name));
    const found = await sealedFromName(dir, name);
    if (found) sealed.push(found);
    if (isPlainName(name)) plain.push(...(await openPlain(join(dir, name), log)));
  }
  // A crash between sealing a segment and removing its plain file leaves both.
  const isSealed = ({ first, last }: Segment) =>
    sealed.some((each) => each.first <= first && each.last >= last);
  for (const each of plain.filter(isSealed)) await rm(each.file);
  const all = [...sealed, ...plain.filter((each) => !isSealed(each))];
  return all.sort((a, b) => a.first - b.first);
}

/** Lists the segments in order without changing them. A growing one counts up to its last complete record. */
export async function listSegments(dir: string): Promise<Segment[]> {
  const segments: Segment[] = [];
  for (const name of await namesIn(dir)) {
    const file = join(dir, name);
    // The file may have been sealed or pruned since the folder was listed.
    const raw = isPlainName(name) ? await readFile(file).catch(() => undefined) : undefined;
    const { records, length } = scanRecords(raw ?? new Uint8Array(0));
    const span = spanOf(records);
    const sealed = await sealedFromName(dir, name).catch(() => undefined);
    if (sealed) segments.push(sealed);
    else if (span) segments.push({ file, sealed: false, bytes: length, ...span });
  }
  return segments.sort((a, b) => a.first - b.first);
}

export async function namesIn(dir: string): Promise<string[]> {
  return readdir(dir).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return [];
    throw error;
  });
}

async function checkOwner(dir: string, journalId: string): Promise<void> {
  const file = join(dir, existsSync(join(dir, olderMarker)) ? olderMarker : marker);
  const text = await readFile(file, "utf8").catch(() => undefined);
  if (text === undefined) {
    return writeWhole(file, `${JSON.stringify({ version, journalId })}\n`);
  }
  const found = JSON.parse(text) as { version?: unknown; journalId?: unknown };
  if (found.journalId !== journalId) {
    throw new StoreError("foreign", {
      what: `The history in ${dir} cannot be opened`,
      why: `it belongs to journal ${String(found.journalId)}, not to ${journalId}`,
      todo: "Give this master its own data directory, or move the old history elsewhere",
    });
  }
  if (found.version === version) return;
  throw new StoreError("version", {
    what: `The history in ${dir} cannot be opened`,
    why: `its layout ${String(found.version)} is not ${version}`,
    todo: "Run the version of Skein that wrote it, or a newer one",
  });
}

async function openPlain(file: string, log: Log): Promise<Segment[]> {
  const raw = await readFile(file);
  const { records, length } = scanRecords(raw);
  const span = spanOf(records);
  if (!span) {
    await rm(file);
    return [];
  }
  if (length < raw.length) {
    log.warn("history: truncated an incomplete record after a crash", {
      file,
      after: span.last,
      bytes: raw.length - length,
    });
    await truncate(file, length);
    const handle = await open(file, "r+");
    await handle.sync();
    await handle.close();
  }
  return [{ file, sealed: false, bytes: length, ...span }];
}
