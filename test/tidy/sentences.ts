// Keeps code from parsing Skein's own sentences, so that rewording a message cannot change what a program does.
// It finds two things: a pattern with a phrase that Skein writes somewhere, and a search for a word in a message.

import { isCode, servesTests, type Finding, type Rule, type Source } from "./source.ts";
import type { Token } from "./tokens.ts";

const oldMessages = "src/master/old-messages.ts";

/** These files read the sentences of others, which happen to share words with Skein's. */
const foreign: ReadonlySet<string> = new Set([
  "src/cli/daemon/moving.ts", // nobody's: it only gives a sentence its capital letter
  "src/cli/connection/inside-command.ts", // the user's command line
  "src/cli/invocation/usage-errors.ts", // commander
  "src/journal/etcd/end.ts", // a stored mark with a fixed format
  "src/journal/etcd/errors.ts", // etcd
  "src/journal/postgres/errors.ts", // PgBouncer and pg
  "src/lib/files/no-space.ts", // the operating system
  "src/lib/proc.ts", // Linux
  "src/master/api/http/validation.ts", // zod
  "src/master/storage/archive/error-kinds.ts", // the errors of users' tasks and libraries
  "src/sdk/bundling/bundle.ts", // esbuild
  "src/values/bad-value.ts", // V8
  "src/worker/health.ts", // the operating system
  "src/worker/open-files.ts", // the operating system
  "src/worker/slots/parent/exit-cause.ts", // V8
]);

const searches = new Set(
  "includes startsWith endsWith indexOf split replace replaceAll match RegExp".split(" "),
);
const messages = new Set(["message", "reason", "hint", "verdict", "said", "why"]);

export const checkParsedSentences: Rule = (sources) => {
  const files = sources
    .filter(({ path }) => /^(dashboard\/)?src\//.test(path) && isCode(path) && !servesTests(path))
    .filter(({ path }) => path !== oldMessages)
    .map(literalsOf);
  const written = new Set(files.flatMap(({ texts }) => texts.flatMap(phrasesOf)));
  return files
    .filter(({ path }) => !foreign.has(path))
    .flatMap(({ path, patterns }) =>
      patterns
        .filter(({ text, readsMessage }) =>
          readsMessage ? /[a-z]{2}/i.test(text) : phrasesOf(text).some((one) => written.has(one)),
        )
        .map(({ line, text }): Finding => ({
          path,
          line,
          rule: "parsed sentence",
          what: `“${text}” looks for words in a message.`,
          remedy: `pass a field. Only ${oldMessages} may parse, and only what a released version wrote.`,
        })),
    );
};

interface Pattern {
  readonly line: number;
  readonly text: string;
  /** It is applied to something with a name such as `message`. */
  readonly readsMessage: boolean;
}

/** Divides the literals of a file into the patterns that it searches for and the texts that it writes. */
function literalsOf({ path, code }: Source) {
  const [patterns, texts]: [Pattern[], string[]] = [[], []];
  for (const [at, { kind, text, line }] of code.entries()) {
    if (kind !== "string" && kind !== "template" && kind !== "regex") continue;
    const subject = subjectOf(code, at);
    const readsMessage = messages.has(subject ?? "");
    if (kind === "regex") patterns.push({ line, text: text.replace(/\/\w*$/, "/"), readsMessage });
    else if (subject === undefined) texts.push(text);
    else patterns.push({ line, text, readsMessage });
  }
  return { path, patterns, texts };
}

/** The name of what a literal is searched in or compared with. It is undefined if the literal is only a text. */
function subjectOf(code: readonly Token[], at: number): string | undefined {
  const before = (steps: number) => code[at - steps]?.text ?? "";
  if (before(1) === "(" && searches.has(before(2))) return before(before(4) === "?" ? 5 : 4);
  const isCompared = before(1) + before(2) === "==" && before(4) === "message";
  if (isCompared && before(0).includes(" ")) return "message";
  if (!["test", "exec"].includes(before(-2)) || code[at]?.kind !== "regex") return undefined;
  const end = code.findIndex(({ kind, text }, i) => i > at && kind === "sign" && text === ")");
  return code[end - 1]?.text;
}

/** Each two words that stand side by side. */
function phrasesOf(text: string): string[] {
  return [...text.matchAll(/\b(?=([a-z]{2,} [a-z]{2,})\b)/gi)].map(([, phrase = ""]) => phrase);
}
