// The file in which --here saves the submitter's variables, and the reference by which a job names it (K11).
//
// A reference is a keyed hash of the content, a colon, and the path. The key is in the file, so a reader of the journal
// cannot guess the values from the hash. The file is named after a hash of that hash. So a reference can name no other
// file, and a listing of the folder reveals no reference.

import { createHmac, hash } from "node:crypto";
import { closeSync, constants, fstatSync, futimesSync, openSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { variablesFolderName } from "../locations/project-data.ts";

type Variables = Readonly<Record<string, string>>;

export interface SavedVariables {
  readonly variables: Variables;
  readonly umask: number;
}

export interface VariablesFile extends SavedVariables {
  readonly key: string;
  /** More variables, which the hash omits so that a submit can be repeated from another terminal. */
  readonly session: Variables;
}

/** Far more than any system passes to a process. */
const fileBytesMax = 32 * 2 ** 20;
const fileName = /^(?<id>[\da-f]{32})\.(?<days>\d+)d$/;

/** The file may be deleted once it has not been used for `days`. */
export function locationOf(content: VariablesFile, folder: string, days: number) {
  const proof = proofOf(content);
  const path = join(folder, `${idOf(proof)}.${days}d`);
  return { path, reference: `${proof}:${path}` };
}

export function daysKept(name: string): number | undefined {
  const days = fileName.exec(name)?.groups?.["days"];
  return days === undefined ? undefined : Number(days);
}

/** For the file's owner, who needs no reference. Returns undefined if it is gone or has been changed. */
export function ownVariables(path: string): Variables | undefined {
  try {
    if (daysKept(basename(path)) === undefined) return undefined;
    const content = JSON.parse(readFileSync(path, "utf8")) as VariablesFile;
    return basename(path).startsWith(idOf(proofOf(content))) ? content.variables : undefined;
  } catch {
    return undefined;
  }
}

/** Reading counts as a use. A `problem` never quotes the content. */
export function readVariables(reference: string): SavedVariables | { readonly problem: string } {
  const [, proof = "", path = ""] = /^([\da-f]{64}):(.+)$/s.exec(reference) ?? [];
  const isNamed = fileName.exec(basename(path))?.groups?.["id"] === idOf(proof);
  if (!isNamed || basename(dirname(path)) !== variablesFolderName)
    return { problem: "the job's reference to them is invalid" };
  let fd: number | undefined;
  try {
    // A named pipe would block the process.
    fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stats = fstatSync(fd);
    const isPlain = stats.isFile() && stats.size <= fileBytesMax;
    const content = isPlain && verified(readFileSync(fd, "utf8"), proof);
    if (!content) return { problem: `${path} has been changed` };
    markUsed(fd);
    return { variables: { ...content.session, ...content.variables }, umask: content.umask };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const why = code === "ENOENT" ? "does not exist" : `cannot be read (${code})`;
    return { problem: `${path} ${why} on this worker` };
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

function verified(text: string, proof: string): VariablesFile | undefined {
  try {
    const content = JSON.parse(text) as VariablesFile;
    return proofOf(content) === proof ? content : undefined;
  } catch {
    return undefined; // The parser's message would quote the text.
  }
}

function markUsed(fd: number): void {
  try {
    const now = new Date();
    futimesSync(fd, now, now);
  } catch {
    // The disk may be mounted read-only here.
  }
}

function proofOf({ key, variables, umask }: VariablesFile): string {
  return createHmac("sha256", key)
    .update(JSON.stringify([variables, umask]))
    .digest("hex");
}

function idOf(proof: string): string {
  return hash("sha256", proof).slice(0, 32);
}
