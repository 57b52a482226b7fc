// Finds the site's files: the README, and everything that its links reach. Paths are relative to the repository.

import { readFileSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import MarkdownIt from "markdown-it";

export type Token = ReturnType<MarkdownIt["parse"]>[number];

export const root = fileURLToPath(new URL("..", import.meta.url));
const parser = new MarkdownIt({ html: true });

export const read = (path: string): string => readFileSync(join(root, path), "utf8");
export const parse = (path: string): Token[] => parser.parse(read(path), {});
export const isMarkdown = (path: string): boolean => path.endsWith(".md");
export const isImage = (path: string): boolean => /\.(png|svg|gif|jpe?g|webp)$/.test(path);

export function findFiles(): string[] {
  const found = new Set(["README.md"]);
  for (const path of found) {
    if (!isMarkdown(path)) continue;
    for (const token of parse(path).flatMap(({ children }) => children ?? [])) {
      const target = targetOf(path, token);
      if (target === undefined) continue;
      const stats = statSync(join(root, target), { throwIfNoEntry: false });
      if (target.startsWith("../") || !stats?.isFile()) {
        throw new Error(`${path} links to ${target}, which is not a file in the repository.`);
      }
      found.add(target);
    }
  }
  return [...found];
}

/** Returns the file that a link or an image refers to, unless that is the same page or another site. */
export function targetOf(page: string, token: Token): string | undefined {
  const [file] = (token.attrGet("href") ?? token.attrGet("src") ?? "").split("#");
  if (!file || URL.canParse(file)) return undefined;
  return posix.join(posix.dirname(page), decodeURI(file));
}

/** A source file is shown as a page with one code block. */
export function markdownOf(path: string): string {
  if (isMarkdown(path)) return read(path);
  const fence = "`".repeat(8);
  return `# \`${path}\`\n\n${fence}${posix.extname(path).slice(1)}\n${read(path).trimEnd()}\n${fence}\n`;
}

/** Where the site serves a file's Markdown. VitePress cannot link to a page with two extensions. */
export function markdownPath(path: string): string {
  return isMarkdown(path) ? path : `${path.replace(/\.(?=\w+$)/, "-")}.md`;
}

/** The name under which VitePress gets that Markdown. As on GitHub, a README is its folder's page, except at the root. */
export function pagePath(path: string): string {
  return markdownPath(path).replace(/\/README\.md$/, "/index.md");
}
