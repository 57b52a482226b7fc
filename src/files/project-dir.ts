// Decides what the copy of a project's directory contains, for `--dir` and the SDK's `dir`. Uploads are not encrypted
// and reach every backup, so an env file is sent only if the user has named it.

import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { quoted } from "../lib/tar/format.ts";
import { shellWord } from "../text/shell/command-line.ts";
import { invalid } from "../protocol/errors.ts";
import type { SourceOptions } from "./source.ts";

export interface ProjectDir {
  readonly dir: string;
  /** The names of entries to leave out, at any depth. */
  readonly exclude: readonly string[];
  /** The paths that the user has asked to send. */
  readonly named: readonly string[];
  /** Leaves out the folders for which it returns true. It gets absolute paths. */
  readonly skipFolder: (folder: string) => boolean;
  /** Whether a refusal spells its remedies as flags or as options of the SDK. */
  readonly caller: "cli" | "sdk";
}

export interface CheckedDir {
  /** The options with which to pack the directory. */
  readonly packing: Pick<SourceOptions, "without" | "skipFolder">;
  /** Those of `named` that are env files in the copy. They need no upload of their own. */
  readonly included: readonly string[];
}

const envFileName =
  /^\.env(?:rc)?(?:$|[^a-z])|\.env(?:$|[.~])|^\.(?:flaskenv|renviron|dev\.vars)\b/i;
const templateName = /[._-](?:example|sample|template|tmpl|tpl|dist|defaults?|schema)\b/i;
const templateStart = /^(?:example|sample|template|defaults?)\./i;
/** Source code and documents about variables, such as jest.env.js. */
const sourceName = /\.(?:[cm]?[jt]sx?|map|py|md)$/i;

/** Call it before anything is uploaded. @throws SkeinError `invalid` */
export function checkProjectDir(project: ProjectDir): CheckedDir {
  const { dir, named, skipFolder } = project;
  const without = [".git", ...project.exclude];
  const found = new Map(
    envFilesIn(dir, without, skipFolder).map((path) => [locationOf(path), path]),
  );
  const included = named.filter((path) => found.has(locationOf(path)));
  for (const path of included) found.delete(locationOf(path));
  if (found.size > 0) throw refusal([...found.values()].toSorted(), project);
  return { packing: { without, skipFolder }, included };
}

function isEnvFileName(name: string): boolean {
  const isHarmless = [templateName, templateStart, sourceName].some((form) => form.test(name));
  return envFileName.test(name) && !isHarmless;
}

function envFilesIn(
  dir: string,
  without: readonly string[],
  skipFolder: ProjectDir["skipFolder"],
): string[] {
  return entriesOf(dir).flatMap((entry) => {
    const path = join(dir, entry.name);
    if (without.includes(entry.name)) return [];
    if (!entry.isDirectory()) return isEnvFileName(entry.name) && isFile(path) ? [path] : [];
    if (hasPackages(path) || skipFolder(resolve(path))) return [];
    return envFilesIn(path, without, skipFolder);
  });
}

function entriesOf(dir: string) {
  try {
    return readdirSync(dir, { withFileTypes: true });
  } catch {
    return []; // Packing fails here too, and explains why.
  }
}

/** Follows a link, whose target may have any name. */
function isFile(path: string): boolean {
  return existsSync(path) && statSync(path).isFile();
}

/** Some published packages contain an env file, which has no secret of the user. */
function hasPackages(folder: string): boolean {
  return basename(folder) === "node_modules" || existsSync(join(folder, "pyvenv.cfg"));
}

/** The same for every spelling of a path. */
function locationOf(path: string): string {
  const parent = dirname(resolve(path));
  return join(existsSync(parent) ? realpathSync.native(parent) : parent, basename(path));
}

function refusal(paths: readonly string[], { dir, caller }: ProjectDir) {
  const names = [...new Set(paths.map((path) => basename(path)))];
  const spell = (flag: string, option: string, words: readonly string[]) =>
    caller === "cli"
      ? words.map((word) => `${flag} ${shellWord(word)}`).join(" ")
      : `${option}: ${JSON.stringify(words)}`;
  const [what, them] = paths.length === 1 ? ["an env file", "it"] : ["env files", "them"];
  return invalid(
    `${quoted(dir)} contains ${what}, which the cluster and its backups would store unencrypted: ${paths.map((path) => quoted(path)).join(", ")}.`,
    `To leave ${them} out, add \`${spell("--exclude", "exclude", names)}\`\nTo send ${them}, add \`${spell("--in", "include", paths)}\``,
  );
}
