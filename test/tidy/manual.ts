// Checks that the manual describes today's product: it cites no test, source file or earlier version.

import { pathsAndFolders, proseOf } from "./documents.ts";
import { manifestOf } from "./modules.ts";
import { textAt, type Rule, type Source } from "./source.ts";
import { textFindings } from "./words.ts";

/** The README and the pages for users. A plan is a working note. */
export const isManual = (path: string): boolean =>
  /^(README|docs\/(?!internals\/|PLAN\.md).*)\.md$/.test(path);

const sourcePath = /(?<![\w-])(?:src|test|bench|scripts|dashboard|site)\/[\w./-]*\w/g;
const comment = /<!--.*?-->/gs;

/** A path in a code block, or one that this repository lacks, is the reader's own. A link to another document is allowed. */
export const checkCitedSources: Rule = (sources) => {
  const known = pathsAndFolders(sources);
  const isSource = (path: string) => known.has(path) && !path.endsWith(".md");
  return sources
    .filter(({ path }) => isManual(path))
    .flatMap((page) => {
      const text = blank(proseOf(page.text), comment).replaceAll(sourcePath, (path) =>
        isSource(path) ? path : "",
      );
      return textFindings([{ ...page, text }], sourcePath, (path) => ({
        rule: "source in the manual",
        what: `${path} is of no use to a reader of the manual.`,
        remedy: "state the fact in place, and cite the file in docs/internals.",
      }));
    });
};

/** A benchmark's table names the versions that it has measured. */
const measured = /<!-- ([\w-]+):begin -->.*?<!-- \1:end -->/gs;

export const checkEarlierVersions: Rule = (sources) => {
  const { version } = manifestOf(sources);
  const headings = textAt(sources, "CHANGELOG.md").match(/(?<=^## )\d+\.\d+\.\d+/gm) ?? [];
  const earlier = headings.filter((one) => one !== version);
  const beforePrevious = earlier.slice(1);
  return sources
    .filter(({ path }) => isManual(path))
    .flatMap((page) => {
      const banned = (mayNamePrevious(page) ? beforePrevious : earlier).map(RegExp.escape);
      if (banned.length === 0) return [];
      const pattern = new RegExp(`(?<![\\d.])(${banned.join("|")})(?!\\.?\\d)`, "g");
      return textFindings([{ ...page, text: blank(page.text, measured) }], pattern, (found) => ({
        rule: "version in the manual",
        what: `${found} is an earlier version.`,
        remedy: "describe this version, and move an upgrade step to CHANGELOG.md.",
      }));
    });
};

/**
 * Two appendices compare this version with the previous release. A generated page quotes the program, whose flags
 * for a rollback must name that release.
 */
function mayNamePrevious({ path, text }: Source): boolean {
  return /^docs\/(stability|performance)\.md$/.test(path) || text.includes("<!-- Do not edit.");
}

/** Removes the matches, but keeps the line numbers. */
function blank(text: string, pattern: RegExp): string {
  return text.replaceAll(pattern, (match) => match.replaceAll(/[^\n]/g, ""));
}
