// Keeps the names that docs/stability.md lists as deprecated out of everything that teaches.
// test/reference/deprecated.test.ts checks that list against the package.

import type { Rule } from "./source.ts";
import { textFindings } from "./words.ts";

/** How each name is used. A bare word such as "silence" or "outlive" is ordinary English. */
export const deprecatedUse = new RegExp(
  [
    /\bctx\.saved?\b/,
    /\boutlive(?=`|: )/,
    /\btimeouts\.silence\b|\bsilence: /,
    /\bonFailure: "ask"|--on-failure[ =]ask\b/,
    /\b(endTokens|SkeinTypes)\b/,
    // Without the parenthesis or after `select`, `skein.enqueue` is the SQL function.
    /(?<!select )\bskein\.(enqueue|enqueueMany|sql|queue|where|payload)\(/,
    /\bskein\.job(<[^(]*>)?\([^(),]+, /,
    /\bspec\.(group|parent)\b/,
    /\bbuffer\.(type|data)\b/,
    /--(silence|failed|stop|undo|list)(?![\w-])/,
    /\bskein (token end|data remove)\b|\b(revoke\|end|rm\|remove)\b/,
    /\bskein incident( ID| \d+)?(?=[`"]|$)/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "gm",
);

const teaches = /^(README\.md|docs\/(reference\/)?[^/]+\.md|(examples|deploy)\/.*)$/;
/** These tell users what to replace. */
const lists = /^docs\/(stability|upgrading|reference\/(compatibility|sdk))\.md$/;
/** The reference of the CLI has all help texts, so only its marks and headings are left out. */
const marks = /^\[Deprecated\].*|^#+ skein .*/gm;

export const checkDeprecatedNames: Rule = (sources) => {
  const checked = sources
    .filter(({ path }) => teaches.test(path) && !lists.test(path))
    .map((source) => ({ ...source, text: source.text.replaceAll(marks, "") }));
  return textFindings(checked, deprecatedUse, (name) => ({
    rule: "deprecated name",
    what: `“${name.trim()}” is deprecated.`,
    remedy: "use its replacement in docs/stability.md.",
  }));
};
