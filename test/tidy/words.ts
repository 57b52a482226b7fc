// Finds text that must not be merged: local paths, paraphrases, disabled tests and registry URLs.

import { isTest, lineAt, type Finding, type Rule, type Source } from "./source.ts";

/** The rules and their tests are exempt, because they contain the words that they look for. */
const ofTidy = (path: string): boolean => /^test\/tidy(\/|\.test\.ts$)/.test(path);

const machinePath = /(?<![\w.:/*-])\/(work|farm|home|Users|root)\/[\w.]/g;

export const checkMachinePaths: Rule = (sources) =>
  textFindings(sources, machinePath, (path) => ({
    rule: "machine path",
    what: `“${path}…” exists on one machine only.`,
    remedy: "resolve from import.meta.url, os.tmpdir() or an option.",
  }));

const paraphrase =
  /\b([Gg]o(es|ing)? on|went on|for good|anew|in vain|(next|last|each|every) look(?![ -]up)|goes before|[Mm]end(s|ed)?)\b/g;
/** These quote test titles, or messages that released versions wrote. */
const quoting = /^(docs\/internals\/(style|behaviours)\.md|src\/master\/old-messages\.ts)$/;

/** The phrases of the style guide's word list that are never right. */
export const checkWordList: Rule = (sources) => {
  const checked = sources
    .filter(({ path }) => /^(src\/.*\.ts|dashboard\/src\/.*|docs\/.*\.md|[A-Z]+\.md)$/.test(path))
    .filter(({ path }) => !isTest(path) && !quoting.test(path))
    // Older masters parse this reason for the loss of a worker.
    .map((source) => ({ ...source, text: source.text.replace('"it started anew"', "") }));
  return textFindings(checked, paraphrase, (phrase) => ({
    rule: "word list",
    what: `“${phrase}” is not the field's term.`,
    remedy: "see the word list in docs/internals/style.md.",
  }));
};

const byName = /\bnpx (-\S+ )*skein@|\bnpm (install|i|exec)( -\S+)* skein(?![\w./-])/g;
const byNpx = /\bnpx (-y |--yes )?skein /g;

/** Skein is not published, so the registry may have anything under its name. The README's lines run in this folder. */
export const checkOwnName: Rule = (sources) => {
  const shown = sources.filter(({ path }) => !isTest(path) && path !== "CHANGELOG.md");
  const read = shown.filter(({ path }) => /^(docs|examples|deploy|dashboard)\//.test(path));
  const say = (found: string) => ({
    rule: "own name",
    what: `“${found.trim()}” may run an unrelated package.`,
    remedy: "write `skein`, or install it from a file as docs/machines.md does.",
  });
  return [...textFindings(shown, byName, say), ...textFindings(read, byNpx, say)];
};

export function textFindings(
  sources: readonly Source[],
  pattern: RegExp,
  say: (found: string) => Pick<Finding, "rule" | "what" | "remedy">,
): readonly Finding[] {
  return sources
    .filter(({ path }) => !ofTidy(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(pattern)].map((match) => {
        return { path, line: lineAt(text, match.index), ...say(match[0]) };
      }),
    );
}

const callers = new Set(["it", "test", "describe", "suite", "bench"]);

/** No test may hide the others or be left open, and a skip must say why in its name. */
export const checkSkippedTests: Rule = (sources) =>
  sources.filter(({ path }) => isTest(path)).flatMap(skipFindings);

function skipFindings({ path, code }: Source): readonly Finding[] {
  return code.flatMap((token, at) => {
    if (token.kind !== "word" || !callers.has(token.text) || code[at + 1]?.text !== ".") return [];
    const word = code[at + 2]?.text ?? "";
    const name = code[at + 4];
    const reason = code.slice(at + 4, at + 8).some((part) => part.text.includes("("));
    const quoted = name?.kind === "string" || name?.kind === "template";
    if (!["only", "todo", "skip"].includes(word) || (word === "skip" && quoted && reason))
      return [];
    const what = `${token.text}.${word} runs less than it shows.`;
    const remedy =
      word === "skip"
        ? "run it, or end its name with the reason: “… (no second disk here)”."
        : `delete “.${word}”.`;
    return [{ path, line: token.line, rule: "skipped test", what, remedy }];
  });
}

/** A lockfile that names a registry works only where that registry is reachable. */
export const checkLock: Rule = (sources) =>
  sources
    .filter(({ path }) => /(^|\/)package-lock\.json$/.test(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/"resolved": "[^"]*:[^"]*"/g)].map((match) => ({
        path,
        line: lineAt(text, match.index),
        rule: "lock",
        what: `${match[0]} names a registry.`,
        remedy: "npm install --package-lock-only --omit-lockfile-registry-resolved.",
      })),
    );
