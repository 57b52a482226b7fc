// Reads the manual's index, from which the sidebar, llms.txt and the ranks of search results are derived.
// A page is listed by a link in the first cell of a table's row, or in an item of a list.

import type { DefaultTheme } from "vitepress";
import { isMarkdown, markdownPath, pagePath, parse, targetOf, type Token } from "./documents.ts";

export interface Section {
  readonly title: string;
  readonly entries: Entry[];
}

interface Entry {
  readonly path: string;
  readonly title: string;
  readonly description: string;
}

const index = "docs/README.md";

export function readContents(): Section[] {
  const start = [
    { path: "README.md", title: "Getting started", description: "" },
    { path: index, title: titleOf(index), description: "" },
  ];
  const sections: Section[] = [{ title: "Start", entries: start }];
  const tokens = parse(index);
  for (const [at, token] of tokens.entries()) {
    const entries = sections.at(-1)?.entries;
    // Each cell or paragraph has three tokens, and the middle one has its content.
    const [heading, first, second] = [tokens[at + 1], tokens[at + 2], tokens[at + 5]];
    if (token.type === "heading_open") sections.push({ title: textOf(heading), entries: [] });
    if (token.type === "tr_open") entries?.push(...entriesIn(first, textOf(second)));
    if (token.type === "list_item_open") entries?.push(...entriesIn(first));
  }
  return sections.filter(({ entries }) => entries.length > 0);
}

export function sidebarOf(sections: readonly Section[]): DefaultTheme.SidebarItem[] {
  return sections.map(({ title, entries }, at) => ({
    text: title,
    collapsed: at > 2,
    items: entries.map(({ path, title }) => ({
      text: title,
      link: `/${pagePath(path).replace(/\.md$/, ".html")}`.replace(/\/index\.html$/, "/"),
    })),
  }));
}

/** The links are relative, because the site does not know its address. */
export function llmsTextOf(sections: readonly Section[]): string {
  const lineOf = ({ path, title, description }: Entry) =>
    `- [${title}](${markdownPath(path)})${description && `: ${description}`}\n`;
  const lists = sections.map(
    ({ title, entries }) => `## ${title}\n\n${entries.map(lineOf).join("")}`,
  );
  return ["# Skein\n", `> ${readSummary()}\n`, ...lists].join("\n");
}

export function readSummary(): string {
  return firstText("README.md", "p");
}

function entriesIn(inline?: Token, description = ""): Entry[] {
  const tokens = inline?.children ?? [];
  return tokens.flatMap((token, at) => {
    const path = targetOf(index, token);
    if (path === undefined) return [];
    const label = (tokens[at + 1]?.content ?? "").replace(/^./, (first) => first.toUpperCase());
    return [{ path, title: isMarkdown(path) ? titleOf(path) : label, description }];
  });
}

function titleOf(path: string): string {
  return firstText(path, "h1");
}

function firstText(path: string, tag: string): string {
  const tokens = parse(path);
  return textOf(tokens[tokens.findIndex((token) => token.tag === tag) + 1]);
}

export function textOf(inline?: Token): string {
  const tokens = inline?.children ?? [];
  return tokens.map(({ type, content }) => (type === "softbreak" ? " " : content)).join("");
}
