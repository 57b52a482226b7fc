// Keeps the values of placeholders out of the text of shell scripts.
//
// `--shell LINE` passes each value to `sh -c` as an argument, and replaces the placeholder with a variable. The spelling of
// that variable depends on the quotes around it, so the line is scanned. A mistake of the scanner could misquote a
// variable, but never run a value. Workers see an ordinary command.

import { shellWord } from "../../protocol/command-line.ts";
import { wrapLine } from "../../protocol/wrapped-line.ts";
import { usageError } from "../text/errors.ts";
import { dialectChecks } from "./line-checks.ts";

type Quoting = "none" | "single" | "double";

/** An occurrence of a placeholder in a script. */
interface PlaceholderUse {
  readonly mark: string;
  readonly at: number;
  readonly quoting: Quoting;
  /** Where it stands, if no variable can replace it there. */
  readonly refusal: string | undefined;
}

/** Returns the command that runs the line. Each of the `known` placeholders becomes an argument of its own. */
export function shellCommand(line: string, known: readonly string[]): [string, ...string[]] {
  let script = "";
  let done = 0;
  for (const { mark, at, quoting, refusal } of usesIn(line, known)) {
    if (refusal !== undefined) throw refused(mark, refusal);
    const variable = `$_${known.indexOf(mark) + 1}`;
    script += line.slice(done, at);
    done = at + mark.length + 2;
    if (quoting === "none") script += `"${variable}"`;
    else if (quoting === "single") script += `'"${variable}"'`;
    else script += /\w/.test(line.charAt(done)) ? `${variable}""` : variable;
  }
  return wrapLine("sh", script + line.slice(done), { known, checks: dialectChecks(line, known) });
}

function refused(mark: string, where: string) {
  const hints: Readonly<Record<string, string>> = {
    [afterDollar]: `For the placeholder, omit the $, or write \\\${${mark}} to keep it. For a variable of the shell, omit the braces.`,
    [afterBackslash]: "Remove the backslash, or double it.",
    [inComment]: "Remove the comment, or quote the #.",
  };
  return usageError(
    `--shell: {${mark}} cannot be used ${where}.`,
    hints[where] ?? `Begin the line with \`value={${mark}};\`, and use $value there.`,
  );
}

const afterDollar = "directly after $";
const afterBackslash = "directly after a backslash";
const inComment = "in a comment";

interface Context {
  readonly end: string;
  /** The tokens that have a meaning inside. */
  readonly tokens?: RegExp;
  readonly quoting?: Quoting;
  readonly refusal?: string;
}

const escapes = /\\./sy;
const expansions = /\\.|\$\$|\$\(\(|\$[({[]|`/sy;
const words = new RegExp(`${expansions.source}|\\$?'|"`, "sy");
const commands = new RegExp(
  `${words.source}|\\(\\(?|<<<?|(?<![^\\s;&|()])(?:#|case(?=\\s.*\\sin\\s))`,
  "sy",
);
const arithmetic = { tokens: words, refusal: "in arithmetic" };

/** Each context by the token that opens it. */
const contexts: Readonly<Record<string, Context>> = {
  "'": { end: "'", quoting: "single" },
  '"': { end: '"', tokens: expansions, quoting: "double" },
  "(": { end: ")", tokens: commands },
  "$(": { end: ")", tokens: commands },
  "$((": { end: ")", ...arithmetic },
  "((": { end: ")", ...arithmetic },
  "$[": { end: "]", ...arithmetic },
  "${": { end: "}", tokens: words, refusal: "inside ${…}" },
  "`": { end: "`", tokens: escapes, refusal: "between backticks, unlike in $(…)" },
  "$'": { end: "'", tokens: escapes, refusal: "inside $'…'" },
  "#": { end: "\n", refusal: inComment },
};

function usesIn(script: string, known: readonly string[]): PlaceholderUse[] {
  const markAt = (at: number) => known.find((mark) => script.startsWith(`{${mark}}`, at));
  const uses: PlaceholderUse[] = [];
  const open: string[] = [];
  let hasDocument = false;
  /** Set once the scanner cannot follow the rest of the script. */
  let lost: string | undefined;
  for (let at = 0; at < script.length;) {
    const inner = contexts[open.at(-1) ?? "("];
    // A command substitution begins afresh, whatever surrounds it.
    const around = open.slice(open.lastIndexOf("$(") + 1).map((token) => contexts[token]?.refusal);
    const refusal = lost ?? around.find((one) => one !== undefined);
    const token = tokenAt(script, at, inner?.tokens);
    const prefix = token === "${" ? afterDollar : token === "\\{" ? afterBackslash : undefined;
    const start = prefix ? at + 1 : at;
    const mark = markAt(start);
    if (mark !== undefined) {
      uses.push({ mark, at: start, quoting: inner?.quoting ?? "none", refusal: prefix ?? refusal });
      at = start + mark.length + 2;
      continue;
    }
    if (script[at] === "\n" && hasDocument) lost ??= "in or after a here-document";
    if (script[at] === inner?.end) open.pop();
    else if (token in contexts) open.push(token, ...(token.endsWith("((") ? ["("] : []));
    else if (token === "<<" && refusal === undefined) hasDocument = true;
    // The patterns of a case end with an unmatched parenthesis.
    else if (token === "case" && open.includes("$(")) lost ??= "after a case inside $(…)";
    at += token.length || 1;
  }
  return uses;
}

/** Returns "" for an ordinary character. */
function tokenAt(script: string, at: number, tokens: RegExp | undefined): string {
  if (!tokens) return "";
  tokens.lastIndex = at;
  return tokens.exec(script)?.[0] ?? "";
}

// ── scripts of the user ──────────────────────────────────────────────────────────────────

/** A placeholder whose value a shell will read as part of a script. */
export interface ScriptPlaceholder {
  readonly mark: string;
  /** Matches the values that would change the script. */
  readonly unsafe: RegExp;
}

const shells =
  /(?:^|[\s/;&|(])(?:a|ba|da|k|z)?sh\s+(?:(?:-\w*o\s+\w+|--?\w+)\s+)*-\w*c\w*\s+(?:--\s+)?/;
const unquoted = /[\s|&;<>()$`\\"'*?[]|^[#~]|\{.*(?:,|\.\.).*\}/;
const unsafeIn = { none: unquoted, single: /'/, double: /["$`\\]/ };

/** Finds the placeholders in the scripts of `sh -c`. A script that is only a placeholder is meant to be run. */
export function scriptPlaceholders(
  argv: readonly string[],
  known: readonly string[],
): ScriptPlaceholder[] {
  const beforeScript = new RegExp(`${shells.source}$`);
  return argv
    .filter((_, i) => beforeScript.test(`${argv.slice(0, i).join(" ")} `))
    .filter((script) => !known.some((mark) => script === `{${mark}}`))
    .flatMap((script) =>
      usesIn(script, known).map(({ mark, at, quoting }) => {
        const neighbors = script.charAt(at - 1) + script.charAt(at + mark.length + 2);
        // An empty word disappears.
        const isWord = quoting === "none" && neighbors.trim() === "";
        return { mark, unsafe: isWord ? new RegExp(`^$|${unquoted.source}`) : unsafeIn[quoting] };
      }),
    );
}

const quotedText = /\\.|'[^']*'|"(?:\\.|[^"\\])*"/;
const openQuote = /'[^']*|"(?:\\.|[^"\\])*/;

/** Finds the placeholders that a line of --shell hands to `eval`, to `trap` or to another shell. */
export function nestedPlaceholders(line: string, known: readonly string[]): ScriptPlaceholder[] {
  const ofBuiltin = `\\b(?:eval|trap)\\s(?:${quotedText.source}|[^;&|\\n'"\\\\])*`;
  const ofShell = `${shells.source}(?:${quotedText.source}|[^;&|\\s'"\\\\])*`;
  const inScript = new RegExp(`(?:${ofBuiltin}|${ofShell})(?:${openQuote.source})?$`, "s");
  return usesIn(line, known)
    .filter(({ at }) => inScript.test(line.slice(0, at)))
    .map(({ mark }) => ({ mark, unsafe: unquoted }));
}

export function changedScriptWarning(mark: string, value: string, input: number): string {
  const shown = shellWord(value.length > 60 ? `${value.slice(0, 60)}…` : value);
  return `For input ${input}, {${mark}} is ${shown}, which the shell will read as part of its script. To pass values safely, use --bash 'LINE' without an inner sh -c, eval or trap, or refer to "$1" in the script and append: sh {${mark}}`;
}
