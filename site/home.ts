// Builds the home page from the README's summary and its list of reasons. The rest of the README assumes a checkout.

import { readSummary, textOf } from "./contents.ts";
import { pagePath, parse, targetOf, type Token } from "./documents.ts";

const readme = "README.md";

export function homePage(): string {
  const actions = [
    { theme: "brand", text: "Run your first job", link: "/README#your-first-job" },
    { theme: "alt", text: "Read the manual", link: "/docs/" },
    { theme: "alt", text: "Limits", link: "/README#limits" },
  ];
  const hero = { name: "Skein", tagline: readSummary(), actions };
  const features = itemsUnder("Why Skein").map(featureOf);
  // JSON is valid YAML.
  return `---\n${JSON.stringify({ layout: "home", hero, features })}\n---\n`;
}

function itemsUnder(heading: string): Token[] {
  const tokens = parse(readme);
  const from = tokens.findIndex(({ content }) => content === heading);
  if (from === -1) throw new Error(`The home page needs the section "${heading}" in ${readme}.`);
  const to = tokens.findIndex(({ type }, at) => at > from && type === "bullet_list_close");
  return tokens.slice(from, to).filter(({ type, level }) => type === "inline" && level > 1);
}

/** An item is a link in bold, followed by its explanation. */
function featureOf(item: Token) {
  const [title, ...details] = textOf(item).split(". ");
  const link = item.children?.find(({ type }) => type === "link_open");
  const target = link && targetOf(readme, link);
  if (!target) throw new Error(`The item "${title}" in ${readme} must link to a page.`);
  const href = link.attrGet("href")?.replace(/^[^#]+/, pagePath(target).replace(/\.md$/, ""));
  return { title, details: details.join(". "), link: `/${href}` };
}
