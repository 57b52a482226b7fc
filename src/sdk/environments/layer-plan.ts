// The type that a recipe returns, and the helpers with which recipes read users' files.

import { BadText, decodeSaved } from "../../lib/files/saved-text.ts";
import { skeinSlot } from "../../protocol/data/slot-mark.ts";
import { existsSync, readFileSync, statSync } from "node:fs";
import type { PutSource } from "../../files/source.ts";
import type { Layer } from "../../protocol/compute/environment.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { CommandFile } from "../../protocol/model.ts";

/** A layer whose files may not be uploaded yet. */
export interface LayerPlan {
  readonly name: string;
  readonly files: readonly (PlannedFile | CommandFile)[];
  readonly prepare?: readonly string[] | undefined;
  readonly local?: Layer["local"];
  /** The packages whose version the installer chooses. */
  readonly unpinned?: readonly string[] | undefined;
}

export interface PlannedFile {
  /** The path inside the layer. */
  readonly name: string;
  readonly source: PutSource;
  readonly without?: readonly string[] | undefined;
}

export function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}

export function checkExists(path: string, namedBy = "The environment"): void {
  if (existsSync(path)) return;
  const hint = skeinSlot()
    ? "A task cannot access the submitter's files. Set the environment on the parent, and its children inherit it."
    : "Specify a path on this machine. Relative paths are resolved from the current directory.";
  throw invalid(`${namedBy} references ${path}, which does not exist.`, hint);
}

/**
 * Returns normalized text, so that the hash does not depend on how an editor saved the file. It rejects a file that
 * contains a password.
 */
export function readText(path: string, namedBy?: string): string {
  checkExists(path, namedBy);
  if (statSync(path).isDirectory())
    throw invalid(`${path} is not a text file.`, "Specify a file that lists packages.");
  let text: string;
  try {
    const bytes = readFileSync(path);
    text = decodeSaved(bytes, path);
    // UTF-8 that is appended to UTF-16 loses its line end.
    if (bytes.at(-1) === 0x0a && !text.endsWith("\n")) throw new BadText(path);
  } catch (error) {
    throw error instanceof BadText ? invalid(error.message, error.hint) : error;
  }
  const plain = text.replace(/\r\n?/g, "\n").replace(/\n*$/, "\n");
  checkNoPassword(plain, path);
  return plain;
}

/** A password that is not a variable, a token in place of a user, and the token of a conda channel. */
const secrets = [
  /:\/\/[^\s/:"]*:(?!\$\{?[A-Z_][A-Z\d_]*\}?@)[^\s/"]+@/,
  /https?:\/\/[\w-]{20,}:?@/,
  /:\/\/[^\s/]+\/t\/[\w-]{20,}/,
];

/** The error never repeats the address. @throws SkeinError `invalid` */
export function checkNoPassword(text: string, where: string): void {
  const lines = text.split("\n");
  const at = lines.findIndex((line) => secrets.some((secret) => secret.test(line)));
  if (at < 0) return;
  throw invalid(
    `${where} contains a URL with a password${lines.length > 1 ? ` on line ${at + 1}` : ""}. Anyone with read access to the cluster could see it.`,
    "Keep the password on the workers: in the installer's own settings, or in a variable passed with `skein worker --prepare-env NAME`.",
  );
}
