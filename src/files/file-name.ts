// Keeps the name of a file valid before it is stored or becomes part of a local path.

import { isLocalName, windowsNameRule } from "../lib/platform/paths.ts";
import { isFileName } from "../protocol/data/values.ts";
import { SkeinError } from "../protocol/errors.ts";

/** The longest name that common file systems allow. */
const partBytesMax = 255;
const nameBytesMax = 1_024;

export function checkFileName(name: unknown): string {
  if (typeof name === "string" && isFileName(name) && isUsable(name)) return checkLocal(name);
  const shown = JSON.stringify(String(name).slice(0, 100));
  throw new SkeinError("invalid", `${shown} is not a valid file name.`, {
    hint: `Use a name of at most ${partBytesMax} bytes, or a relative path without "..", such as out/a.bam.`,
  });
}

/** Puts "-2" or the like between the stem of a path and its extension, and shortens a name that would not fit. */
export function numberedName(stem: string, number: number, extension: string): string {
  const folder = stem.slice(0, stem.lastIndexOf("/") + 1);
  const before = Array.from(stem.slice(folder.length));
  const after = Array.from(extension);
  for (;;) {
    const name = `${before.join("")}-${number}${after.join("")}`;
    if (Buffer.byteLength(name) <= partBytesMax) return folder + name;
    if (before.length > 1) before.pop();
    else after.splice(1, 1); // Keeps the dot, and the end that tells the type.
  }
}

function checkLocal(name: string): string {
  if (isLocalName(name)) return name;
  throw new SkeinError("invalid", `${JSON.stringify(name)} is not a valid file name on Windows.`, {
    hint: `${windowsNameRule}. Separate directories with "/".`,
  });
}

function isUsable(name: string): boolean {
  const isPart = (part: string) => !/^\.?$/.test(part) && Buffer.byteLength(part) <= partBytesMax;
  return Buffer.byteLength(name) <= nameBytesMax && name.split("/").every(isPart);
}
