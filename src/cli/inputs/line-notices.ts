// Reports where `--shell LINE` or `-- sh -c LINE` may give another result than the user's shell. Both keep their meaning.

import { listed } from "../../protocol/text.ts";
import { commandStart, scanLine } from "./bash-syntax.ts";
import { exportedFunctions, functionRemedy, variableRemedy } from "./exported-names.ts";
import { bashOperators, quotedPlaceholders, unknownPlaceholders } from "./line-checks.ts";
import { usedVariables } from "./variable-uses.ts";

/** A line of --shell, or a program and its arguments. */
type Typed = readonly string[] | string;
type Items = Iterable<unknown> | AsyncIterable<unknown>;

interface LineFlags {
  readonly env?: Readonly<Record<string, string>>;
  readonly cache?: unknown;
  readonly resume?: boolean;
}

interface NoticeOptions {
  readonly flags: LineFlags;
  readonly exported: NodeJS.ProcessEnv;
  readonly say: (notice: string) => void;
}

/** Workers have their own. */
const usualVariables = /^(?:PATH|HOME|USER|LOGNAME|SHELL|LANG|TMPDIR|HOSTNAME|SKEIN_\w+)$/;

/** Unlike bash's operators, these also occur in correct lines of sh, as in `jq {a,b}`, so they do not fail. */
const bashFeatures = new RegExp(
  [
    /(?<!\$)\{(?:[^\s{}\0]*,[^\s{}\0]*|-?\w+(?:\.\.-?\w+){1,2})\}/.source,
    /\$RANDOM\b/.source,
    `(?<=${commandStart})(?:source|let|declare|shopt|pushd|mapfile|echo -n?en?)(?=\\s)`,
  ].join("|"),
  "g",
);
const shownMax = 3;
const inputNoticesMax = 10;

/** How a notice names the line, and what it advises in place of sh. */
const ofTyped = { subject: "The line", remedy: "Use --bash LINE" };
const ofInput = { subject: "An input", remedy: "Use -- bash -o pipefail -c {}" };

export function shellNotices(
  typed: Typed,
  flags: LineFlags,
  exported: NodeJS.ProcessEnv,
  { subject, remedy } = ofTyped,
): string[] {
  const script = scriptOf(typed);
  if (!script) return [];
  const { shell, line } = script;
  const code = scanLine(line, []).only("command");
  const notices: string[] = [];
  // With --shell, the worker checks the operators.
  const operators = typeof typed === "string" ? [] : bashOperators(code).map(([name]) => name);
  const features = [...new Set([...operators, ...(code.match(bashFeatures) ?? [])])];
  if (shell !== "bash" && features.length > 0)
    notices.push(
      `${subject} uses ${listed(features, shownMax)}, which a worker's sh may read differently from bash. ${remedy}.`,
    );
  if ((flags.cache || flags.resume) && hasPipeline(code) && !String(typed).includes("pipefail"))
    notices.push(
      `A pipeline succeeds if its last command does, so incomplete output may be reused. ${remedy}, which checks every member of the last pipeline.`,
    );
  const isMissing = (name: string) =>
    Object.hasOwn(exported, name) && flags.env?.[name] === undefined && !usualVariables.test(name);
  for (const name of usedVariables(line, [], isMissing))
    notices.push(
      `${subject} uses $${name}, which is exported here but is not sent. ${variableRemedy(name)}`,
    );
  for (const name of exportedFunctions(line, exported))
    notices.push(`${subject} calls the exported function ${name}. ${functionRemedy}`);
  return notices;
}

/** With `-- sh -c {}`, each input is a line, and gets the notices of a typed one. Each notice is given once. */
export function withLineNotices(
  items: Items,
  typed: Typed,
  { flags, exported, say }: NoticeOptions,
): Items {
  if (typeof typed === "string") return items;
  const line = scriptOf(typed)?.line;
  if (line !== "{}" && line !== "{1}") return items;
  const said = new Set<string>();
  const check = (item: string) => {
    const command = typed.map((word) => (word === line ? item : word));
    for (const notice of shellNotices(command, flags, exported, ofInput)) {
      if (!said.has(notice)) say(notice);
      said.add(notice);
    }
  };
  return (async function* () {
    for await (const item of items) {
      if (typeof item === "string" && said.size < inputNoticesMax) check(item);
      yield item;
    }
  })();
}

function scriptOf(typed: Typed): { shell: string; line: string } | undefined {
  if (typeof typed === "string") return { shell: "sh", line: typed };
  const [, shell] = /(?:^|\/)((?:ba|da)?sh)$/.exec(typed[0] ?? "") ?? [];
  const isOption = (word: string, i: number) =>
    /^[-+]/.test(word) || /^[-+]\w*o$/i.test(typed[i - 1] ?? "");
  const at = typed.findIndex((word, i) => i > 0 && !isOption(word, i));
  const line = typed[at];
  const isScript = typed.slice(1, at).some((word) => /^-\w*c/.test(word));
  return shell !== undefined && line !== undefined && isScript ? { shell, line } : undefined;
}

function hasPipeline(code: string): boolean {
  const casePatterns = /(?:\bcase\s+\S+\s+in|;;)\s*\(?[^\s()|;]+(?:\s*\|\s*[^\s()|;]+)*\)/g;
  return /(?<![|>])\|(?!\|)/.test(code.replace(casePatterns, ""));
}

/** Omits the placeholders that the `earlier` notices name. */
export function unknownNotices(
  typed: Typed,
  known: readonly string[],
  earlier: readonly string[],
): string[] {
  const quoted = [...[typed].flat().join(" ").matchAll(quotedPlaceholders)]
    .filter(([, mark = ""]) => !known.includes(mark))
    .map(([all]) => all);
  const unquoted = unknownPlaceholders(scriptOf(typed)?.line ?? "", known);
  const left = [...new Set([...unquoted, ...quoted])].filter(
    (one) => !earlier.some((notice) => notice.includes(one)),
  );
  const verbs = left.length > 1 ? "are left unchanged: they name" : "is left unchanged: it names";
  return left.length > 0 ? [`${left.join(", ")} ${verbs} no input or column.`] : [];
}
