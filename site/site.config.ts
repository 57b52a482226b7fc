// Builds the documentation site from the repository's Markdown: npm run docs

import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { DefaultTheme, UserConfig } from "vitepress";
import { llmsTextOf, readContents, readSummary, sidebarOf } from "./contents.ts";
import { findFiles, isImage, markdownOf, markdownPath, pagePath, read, root } from "./documents.ts";
import { homePage } from "./home.ts";
import { markdown } from "./markdown.ts";
import { searchOf } from "./search.ts";

/** Compiled pages import Vue, so they must be below the folder that has installed it. */
const srcDir = join(root, "site/out/pages");

export function config(): UserConfig<DefaultTheme.Config> {
  const files = findFiles();
  const sections = readContents();
  rmSync(srcDir, { recursive: true, force: true });
  writePages(files, srcDir, pagePath);
  writeFileSync(join(srcDir, "index.md"), homePage());
  copy(files.filter(isImage), srcDir);
  cpSync(join(root, "dashboard/public/favicon.svg"), join(srcDir, "public/favicon.svg"));
  return {
    title: "Skein",
    description: readSummary(),
    srcDir,
    outDir: join(root, "out/site"),
    cacheDir: join(root, "site/out/cache"),
    // Otherwise every page would contain the sidebar's data.
    metaChunk: true,
    markdown,
    // The largest chunk is the search index, which is loaded on demand.
    vite: { build: { chunkSizeWarningLimit: 3_000 } },
    transformHead: ({ siteData }) => [
      ["link", { rel: "icon", href: `${siteData.base}favicon.svg` }],
    ],
    themeConfig: {
      logo: "/favicon.svg",
      nav: [
        { text: "Manual", link: "/docs/" },
        { text: JSON.parse(read("package.json")).version, link: "/CHANGELOG" },
      ],
      sidebar: sidebarOf(sections),
      outline: [2, 3],
      search: { provider: "local", options: searchOf(sections) },
    },
    buildEnd({ outDir }) {
      // The originals keep their paths, so that the links between them work.
      copy(files, outDir);
      writePages(files, outDir, markdownPath);
      writeFileSync(join(outDir, "llms.txt"), llmsTextOf(sections));
    },
  };
}

function writePages(
  files: readonly string[],
  folder: string,
  nameOf: (path: string) => string,
): void {
  for (const path of files.filter((file) => !isImage(file))) {
    const target = join(folder, nameOf(path));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, markdownOf(path));
  }
}

function copy(files: readonly string[], folder: string): void {
  for (const path of files) cpSync(join(root, path), join(folder, path));
}
