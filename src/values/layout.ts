// The metadata, such as modes and links, that a command's result records for the files in $SKEIN_OUT, and that a job
// records for the files of `--in`.

import type { CommandFile } from "../protocol/model.ts";
import { toPlain } from "./decode.ts";
import { fileOf, type FileRef, fileTag, parseTags } from "../protocol/data/values.ts";

/** Each name is a path below `$SKEIN_OUT`. */
export type LayoutEntry =
  /** One of the `outputs`. Without a `mode`, it has 644. The file with the lower `age` is newer. */
  | { readonly kind: "file"; readonly name: string; readonly mode?: number; readonly age?: number }
  /** A directory that is empty or has a non-default mode. */
  | { readonly kind: "folder"; readonly name: string; readonly mode: number }
  | { readonly kind: "link"; readonly name: string; readonly target: string }
  /** An entry that was skipped or renamed. `text` continues a sentence that begins with the name. */
  | { readonly kind: "note"; readonly name: string; readonly text: string };

export interface LaidOut<File = FileRef> {
  readonly outputs: Readonly<Record<string, File>>;
  /** The modes, links, empty directories and modification-time order of the entries in `$SKEIN_OUT`, if any. */
  readonly layout?: readonly LayoutEntry[] | undefined;
}

export function mayHaveLayout(json: string): boolean {
  return json.includes('"layout":[{');
}

/**
 * Finds the results of commands that have a layout, anywhere in a value. If the layouts have nothing but the modes of files,
 * there are none to apply, because decoding gives each file its mode.
 *
 * @param names the new names of the value's files, in the order in which `toPlain` visits them. Only these tell equal
 * files of different results apart.
 */
export function layoutsIn(json: string, names: readonly string[] = []): LaidOut[] {
  if (!mayHaveLayout(json) || !/"(?:age|folder|link|note)"/.test(json)) return [];
  let next = 0;
  const renamed = (file: FileRef) => fileTag({ ...file, name: names[next++] ?? file.name });
  const found: LaidOut[] = [];
  const visit = (value: unknown): void => {
    if (!isFields(value)) return;
    const { exitCode, outputs, layout } = value;
    if (exitCode !== 0 || !isFields(outputs) || !Array.isArray(layout))
      return Object.values(value).forEach(visit);
    const files = Object.entries(outputs).flatMap(([name, tag]) => {
      const file = isFields(tag) ? fileOf(tag) : undefined;
      return file ? [[name, file] as const] : [];
    });
    found.push({ outputs: Object.fromEntries(files), layout: layout.filter(isLayoutEntry) });
  };
  try {
    visit(parseTags(names.length > 0 ? toPlain(json, renamed) : json));
  } catch {
    // The input of a command need not be JSON.
  }
  return found;
}

/** A task can write any result, so code that builds a path from an entry must also validate its name and target. */
export function isLayoutEntry(entry: unknown): entry is LayoutEntry {
  if (!isFields(entry) || typeof entry.name !== "string") return false;
  const { kind, mode = 0, age = 0, target, text } = entry;
  if (kind === "link") return typeof target === "string" && !target.includes("\0");
  if (kind === "note") return typeof text === "string";
  return (kind === "file" || kind === "folder") && isCount(mode) && isCount(age);
}

function isCount(value: unknown): boolean {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function isFields(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}

/**
 * The last of a job's files may describe the others, with a `SentFile` for each. Times in the job's settings
 * would not fit the journal, and a folder's hash must not depend on what is sent beside it. A worker before
 * version 0.7.0 leaves this file in the working folder.
 */
export const sentLayout = { encoding: "json", name: ".skein-layout" } as const;

export interface SentFile {
  readonly mode?: number | undefined;
  /** For each distinct modification time in the file or folder, newest first: its rank among the times of all sent files. */
  readonly ages: readonly number[];
}

export function isSentLayout({ name, encoding }: CommandFile): boolean {
  return name === sentLayout.name && encoding === sentLayout.encoding;
}
