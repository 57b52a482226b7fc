// Path patterns as in bash: * ? [abc] {a,b} {01..12} and **. Whatever may match is returned or refused, and links that
// are broken or not followed are reported.
//
// minimatch matches the names. The walk is our own, because `glob`, `tinyglobby` and Node's `fs.glob` silently skip
// a directory that is unreadable or whose name is not UTF-8, so a job would succeed without some of its inputs.

import { isUtf8 } from "node:buffer";
import { lstat, readdir, stat } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, isAbsolute, join, parse, resolve, sep } from "node:path";
// The main entry point inlines its dependencies, which would hide them from scripts/list-licenses.mjs.
import { Minimatch } from "minimatch/raw";
import { withSlashes } from "../../lib/platform/paths.ts";
import { quoted } from "../../lib/tar/format.ts";
import { usageError } from "../text/errors.ts";
import { parseRange } from "./range.ts";

const noticesMax = 10;

/**
 * Returns the sorted absolute paths of matching files, or of folders if the pattern ends with "/". Wildcards do
 * not match a leading dot. A prefix of the pattern that is an existing path is matched literally. On
 * Windows, a backslash is a separator and not an escape.
 */
export async function glob(
  pattern: string,
  cwd: string,
  say: (notice: string) => void,
): Promise<readonly string[]> {
  const found = new Set<string>();
  const skipped = new Set<string>();
  const links = new Set<string>();
  const start = await fixedPart(pattern, cwd);
  for (const plain of expandBraces(start.rest)) {
    const { folder, rest } = await literalStart(start.folder, plain);
    const wantsFolders = (plain || withSlashes(pattern)).endsWith("/");
    const segments = parseSegments(rest);
    if (segments.at(-1) === "**" && !wantsFolders) segments.push(parseSegment("*"));
    const path = Buffer.from(segments.length > 0 ? join(folder, sep) : folder);
    // "d/**/" selects the folders below d, and not d itself.
    const omitsStart = segments[0] === "**" && !found.has(folder);
    await walk(path, segments, { wantsFolders, found, skipped, links });
    if (omitsStart) found.delete(folder);
  }
  report({ found, skipped, links }, say);
  return [...found].toSorted();
}

/**
 * Expands a pattern as bash does with `globstar` and `nullglob`: paths keep the pattern's spelling, and include
 * folders. Returns one unsorted list for each alternative of its braces.
 */
export async function spelledGlob(
  typed: string,
  cwd: string,
  say: (notice: string) => void,
): Promise<string[][]> {
  const pattern = withSlashes(typed).replace(/^~(?=\/)/, () => withSlashes(homedir()));
  const search = { found: new Set<string>(), skipped: new Set<string>(), links: new Set<string>() };
  const start = await fixedPart(pattern, cwd);
  const lists: string[][] = [];
  for (const alternative of expandBraces(start.rest)) {
    const word = pattern.slice(0, pattern.length - start.rest.length) + alternative;
    const { rest } = await fixedPart(word, cwd);
    if (!/[*?[\\]/.test(rest)) {
      lists.push([word]);
      continue;
    }
    const base = isAbsolute(word) ? "" : join(cwd, sep);
    const path = Buffer.from(base + word.slice(0, -rest.length));
    const segments = parseSegments(rest);
    const wantsFolders = word.endsWith("/");
    const spelled = new Set<string>();
    if (segments.at(-1) === "**") {
      await walk(path, segments.slice(0, -1), { ...search, wantsFolders: true, spelled });
      segments.push(parseSegment("*"));
    }
    await walk(path, segments, { ...search, wantsFolders, spelled });
    const names = [...spelled].map((one) => withSlashes(one.slice(base.length))).filter(Boolean);
    lists.push(wantsFolders ? names.map((name) => name.replace(/\/?$/, "/")) : names);
  }
  report(search, say);
  return lists;
}

function report(
  { found, skipped, links }: Omit<Search, "wantsFolders">,
  say: (notice: string) => void,
): void {
  for (const link of unvisited(links, found))
    skipped.add(`${quoted(link)}, because ** does not follow links to directories`);
  for (const what of [...skipped].toSorted().slice(0, noticesMax)) say(`--input: skipped ${what}.`);
  if (skipped.size > noticesMax) say(`--input: skipped ${skipped.size - noticesMax} more.`);
}

/** Another part of the pattern may have entered a link, as in `**` followed by the link's name. */
function unvisited(links: Set<string>, found: ReadonlySet<string>): Iterable<string> {
  for (const path of links.size > 0 ? found : [])
    for (let at = path; at !== dirname(at); at = dirname(at)) links.delete(at);
  return links;
}

/** Splits a pattern into the folder with which it begins, and the rest. */
export function fixedPart(pattern: string, cwd: string): Promise<{ folder: string; rest: string }> {
  const { root: top } = parse(pattern);
  return literalStart(resolve(cwd, top), withSlashes(pattern.slice(top.length)));
}

/** Follows the segments of a pattern as long as they exist literally. */
async function literalStart(folder: string, pattern: string) {
  const segments = pattern.split("/");
  let at = 0;
  for (const segment of segments) {
    // A stray file named "*.png" must not hide all others.
    if (/[*?]/.test(segment) || !(await exists(resolve(folder, segment)))) break;
    folder = resolve(folder, segment);
    at++;
  }
  return { folder, rest: segments.slice(at).join("/") };
}

/**
 * Expands "a{b,c}d" to "abd" and "acd", and "{1..2}" to "1" and "2", in the order of bash. The expansion of minimatch
 * silently truncates a long result, and removes backslashes that the wildcards still need.
 */
function expandBraces(pattern: string): readonly string[] {
  for (const { index } of pattern.matchAll(/(?<!\\)\{/g)) {
    const parts = bracedParts(pattern.slice(index));
    const inner = parts.join();
    const choices = parts.length > 1 ? parts : parseRange(inner, true)?.items;
    if (!choices) continue;
    const [before, after] = [pattern.slice(0, index), pattern.slice(index + inner.length + 2)];
    return [...choices].flatMap((choice) => expandBraces(`${before}${choice}${after}`));
  }
  return [pattern];
}

/** Splits the braces that begin the text at their own commas. Returns nothing if they are not closed. */
function bracedParts(text: string): string[] {
  const parts: string[] = [];
  let depth = 0;
  let from = 1;
  for (const { 0: mark, index } of text.matchAll(/\\.|[{},]/gs)) {
    if (depth === 1 && (mark === "," || mark === "}")) {
      parts.push(text.slice(from, index));
      from = index + 1;
    }
    if (mark === "{") depth++;
    if (mark === "}" && --depth === 0) return parts;
  }
  return [];
}

/** The part of a pattern between two slashes: "**", a literal name, or a name with wildcards. */
type Segment = string | Minimatch;

/** Braces are already expanded, and the backslashes of Windows are already slashes. */
const asInBash = { nobrace: true, nocomment: true, nonegate: true, platform: "linux" } as const;

/** Matches a bracket expression, an escape, or a character that has a meaning only in extended patterns. */
const specialToken = /\[[!^]?\]?(?:\[:\w+:\]|\\.|[^\]\\])*\]|\\.|[()|]/gsu;

/** As in bash, a repeated ** counts once. */
function parseSegments(pattern: string): Segment[] {
  const texts = pattern.split("/").filter(Boolean);
  return texts.filter((text, i) => text !== "**" || texts[i - 1] !== "**").map(parseSegment);
}

function parseSegment(text: string): Segment {
  if (text === "**" || !/[*?[\\]/.test(text)) return text;
  const pattern = text.replace(specialToken, (token) => {
    const literal = token.replace(/\\?(.)/gsu, "\\$1");
    // Brackets also match themselves, as in "* [1].jpg".
    return token.startsWith("[") ? `@(${token}|${literal})` : literal;
  });
  return new Minimatch(pattern, asInBash);
}

interface Search {
  readonly wantsFolders: boolean;
  readonly found: Set<string>;
  /** If set, it gets the paths without normalization, and folders and broken links match like files. */
  readonly spelled?: Set<string>;
  /** Each link that was skipped, with the reason. */
  readonly skipped: Set<string>;
  /** The links to folders that ** has not followed. */
  readonly links: Set<string>;
}

/** `path` is in bytes, because a name need not be UTF-8. It ends with a separator while segments remain. */
async function walk(path: Buffer, segments: readonly Segment[], search: Search): Promise<void> {
  const [segment, ...rest] = segments;
  if (segment === undefined) {
    const examine = search.spelled && !search.wantsFolders ? lstat : stat;
    const stats = await examine(path).catch((error) => skip(path, error, search));
    if (stats) collect(path, stats.isDirectory(), search);
    return;
  }
  const end = Buffer.from(rest.length > 0 || segment === "**" ? sep : "");
  const below = (name: Buffer) => Buffer.concat([path, name, end]);
  if (segment === "**") await walk(path, rest, search);
  else if (typeof segment === "string") return walk(below(Buffer.from(segment)), rest, search);
  const listing = readdir(path, { withFileTypes: true, encoding: "buffer" });
  for (const entry of (await listing.catch((error) => skip(path, error, search))) ?? []) {
    const name = entry.name.toString();
    if (segment === "**") {
      if (name.startsWith(".")) continue;
      // ** does not follow symbolic links, because they can form cycles.
      if (entry.isDirectory()) await walk(below(entry.name), segments, search);
      else if (entry.isSymbolicLink() && (await leadsToFolder(below(entry.name))))
        search.links.add(resolve(below(entry.name).toString()));
    } else if (segment.match(name)) {
      if (!entry.isFile()) await walk(below(entry.name), rest, search);
      else if (rest.length === 0) collect(below(entry.name), false, search);
    }
  }
}

async function leadsToFolder(link: Buffer): Promise<boolean> {
  return (await stat(link).catch(() => undefined))?.isDirectory() ?? false;
}

function collect(bytes: Buffer, isFolder: boolean, search: Search): void {
  if (search.wantsFolders ? !isFolder : isFolder && !search.spelled) return;
  const path = resolve(bytes.toString());
  if (!isUtf8(bytes)) {
    const message = `--input: the name of ${path} is not UTF-8, so no task could open it.`;
    throw usageError(message, "Rename the file or its directory, or exclude it from the pattern.");
  }
  search.found.add(path);
  search.spelled?.add(bytes.toString());
}

/** Refuses a path that cannot be examined, because it may hide matches. A path that does not exist hides nothing. */
async function skip(
  path: Buffer,
  { code }: NodeJS.ErrnoException,
  search: Search,
): Promise<undefined> {
  const shown = quoted(resolve(path.toString()));
  if (code !== "ENOENT" && code !== "ENOTDIR" && code !== "ELOOP") {
    const hint = "Change its permissions, or narrow the pattern so that it cannot match there.";
    throw usageError(`--input: ${shown} cannot be read (${code}), so files may be missing.`, hint);
  }
  // A link that is part of a cycle can be examined only without its trailing separator.
  const link = code === "ELOOP" ? resolve(path.toString()) : path;
  if ((await lstat(link).catch(() => undefined))?.isSymbolicLink())
    search.skipped.add(`${shown}, which is a broken link`);
}

async function exists(path: string): Promise<boolean> {
  return (await lstat(path).catch(() => undefined)) !== undefined;
}
