// The typical programs of a release, which are the code blocks of the pages in its folder.

import { readdirSync, readFileSync } from "node:fs";
import { programsIn } from "../tools/document-programs.ts";
import { fileOf, type Release } from "./releases.ts";

/** A library writes declarations, so every type that it infers needs a name that the package exports. */
export const asLibrary = ["--declaration", "--preserveSymlinks"];

export function programFilesOf(release: Release): ReadonlyMap<string, string> {
  const pages = readdirSync(fileOf(release, "")).filter((name) => name.endsWith(".md"));
  return programsIn(pages.map((name) => readFileSync(fileOf(release, name), "utf8")).join(""));
}
