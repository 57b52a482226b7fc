// Configures the search, which runs in the browser. VitePress sends these functions there as source text, so
// only `extractField`, which runs during the build, may use anything outside itself.

import type { DefaultTheme } from "vitepress";
import type { Section } from "./contents.ts";
import { pagePath } from "./documents.ts";

/** By path, or else by section of the index. The other pages have the weight 1, so the guides come first. */
const weights: Readonly<Record<string, number>> = {
  Introduction: 1.6,
  Jobs: 1.6,
  Workflows: 1.6,
  Reference: 0.4,
  Examples: 0.4,
  Internals: 0.1,
  "CHANGELOG.md": 0.2,
  "docs/migrating.md": 0.8,
};
const unlistedWeight = 0.1;
/** VitePress passes this option to MiniSearch, although its types omit it. */
const storage = { storeFields: ["title", "titles", "weight"] };

export function searchOf(sections: readonly Section[]): DefaultTheme.LocalSearchOptions {
  const pageWeights = new Map(
    sections.flatMap(({ title, entries }) =>
      entries.map(({ path }) => [pagePath(path), weights[path] ?? weights[title] ?? 1] as const),
    ),
  );
  return {
    detailedView: true,
    miniSearch: {
      options: {
        ...storage,
        extractField: (section, field) =>
          field === "weight"
            ? (pageWeights.get(pageOf(section.id)) ?? unlistedWeight)
            : section[field],
        tokenize,
        processTerm,
      },
      searchOptions: {
        boostDocument: (_id, _term, stored) => Number(stored?.["weight"]),
        // Otherwise "cron" would also find "iron", and DATABASE_URL would find DatabaseFull.
        fuzzy: (term) => (/^[a-z]{6,}$/.test(term) ? 0.2 : false),
      },
    },
  };
}

/** Converts the URL of a section to the `pagePath` of its file. */
function pageOf(url: string): string {
  // The command line can override the configured base.
  const { site } = Reflect.get(globalThis, "VITEPRESS_CONFIG");
  const file = url.replace(/#.*/, "").replace(/\/$/, "/index.html");
  return file.slice(site.base.length).replace(/\.html$/, ".md");
}

/** Keeps `DATABASE_URL` in one piece, and finds `ctx.step` both as a whole and by its parts. */
function tokenize(text: string): string[] {
  const members = [...text.matchAll(/\b(?=(\w+\.\w+))/g)].map(([, member = ""]) => member);
  return [...(text.match(/\w+/g) ?? []), ...members];
}

/** Drops the filler words of a question, and reduces plurals. */
function processTerm(term: string): string | null {
  const word = term.toLowerCase();
  if (/^(a|an|and|are|can|do|does|how|i|in|is|it|my|of|the|to)$/.test(word)) return null;
  return word.replace(/(?<=..)ies$/, "y").replace(/(?<=..[^su])s$/, "");
}
