// Loads the repository's files for the rules. Each file is read once and tokenized on first use.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { tokensOf, type Token } from "./tokens.ts";

export interface Source {
  /** The path from the repository root, with forward slashes. */
  readonly path: string;
  readonly text: string;
  /** All tokens except comments. */
  readonly code: readonly Token[];
  readonly comments: readonly Token[];
}

/** One violation of a rule, with its location and its fix. */
export interface Finding {
  readonly path: string;
  readonly line: number;
  readonly rule: string;
  readonly what: string;
  readonly remedy: string;
}

/** A rule looks at all files at once, since some rules are about what is absent. */
export type Rule = (sources: readonly Source[]) => readonly Finding[];

export function describeFinding({ path, line, rule, what, remedy }: Finding): string {
  return `${path}:${line}  ${rule}: ${what} Do: ${remedy}`;
}

export function isTest(path: string): boolean {
  return path.endsWith(".test.ts");
}

/** Whether the file exists only for testing. */
export function servesTests(path: string): boolean {
  return isTest(path) || path.startsWith("test/") || path.endsWith(".fixture.ts");
}

export function isCode(path: string): boolean {
  return /\.(tsx?|mjs)$/.test(path);
}

/** `src/core/machine.ts` → `core`; undefined outside `src`. */
export function layerOf(path: string): string | undefined {
  return /^src\/([^/]+)\//.exec(path)?.[1];
}

export function sourceOf(path: string, text: string): Source {
  let scanned: readonly Token[] | undefined;
  const tokens = (): readonly Token[] => (scanned ??= isCode(path) ? tokensOf(text) : []);
  return {
    path,
    text,
    get code() {
      return tokens().filter(({ kind }) => kind !== "comment");
    },
    get comments() {
      return tokens().filter(({ kind }) => kind === "comment");
    },
  };
}

const ignoredFolders = new Set(["node_modules", "dist", "coverage", "out", "scratch"]);
const hiddenKept = new Set([".ci", ".oxlintrc.json", ".oxfmtrc.json", ".npmrc", ".gitignore"]);
const textFile = /(\.(tsx?|mjs|json|md|txt|yml|yaml|html|css|sh)|\/run|\.npmrc|\.gitignore)$/;

const picture = /\.(png|svg)$/;

/** Reads the repository's text files under `root`. Images are included with empty text. */
export function readRepository(root: string): readonly Source[] {
  const sources: Source[] = [];
  const walk = (folder: string): void => {
    for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
      if (ignoredFolders.has(entry.name)) continue;
      if (entry.name.startsWith(".") && !hiddenKept.has(entry.name)) continue;
      const path = folder === "" ? entry.name : `${folder}/${entry.name}`;
      if (entry.isDirectory()) walk(path);
      else if (picture.test(path)) sources.push(sourceOf(path, ""));
      else if (textFile.test(path)) {
        sources.push(sourceOf(path, readFileSync(join(root, path), "utf8")));
      }
    }
  };
  walk("");
  return sources.toSorted((a, b) => (a.path < b.path ? -1 : 1));
}

export function textAt(sources: readonly Source[], path: string): string {
  const found = sources.find((source) => source.path === path);
  if (!found) throw new Error(`${path} is missing from the repository`);
  return found.text;
}

/** Returns the 1-based line number of the character at `offset`. */
export function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split("\n").length;
}
