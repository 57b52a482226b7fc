// Lists the words of a command that could name a file, for `--resume` and the cache (K17).
//
// The command is not fully parsed, and the result is never executed. An extra word is harmless, because most words are
// not files.

import { posix } from "node:path";
import { savedVariablesName } from "../../protocol/compute/saved-variables.ts";
import { commandArguments } from "../../values/command-input.ts";
import type { CommandCode } from "../../protocol/model.ts";
import { lineOf } from "../../text/shell/wrapped-command.ts";

export interface Word {
  /** With its placeholders filled in, but not its variables. */
  readonly text: string;
  /** It has no placeholder, so all tasks have it. */
  readonly isCommon: boolean;
  /** The word before it, such as `>`, or `=` for the value of a variable. */
  readonly after: string;
}

type Worded = Pick<CommandCode, "argv" | "fill" | "env">;

const tokens = />[>|]?|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|\{\w[\w ]*\}|[^\s;&|()`<>'"\\])+/gs;
const quoting = /'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)/gs;
const unnamed = ["PATH", savedVariablesName];
const nestingMax = 4;
const pathCharsMax = 1_024;
/** The value of a placeholder is one word, unless a shell is told to run it. */
const runsNext = /^(?:|eval|-[a-z]*c)$/;

/** Returns a function that lists the words for one input, which is a line of JSON. */
export function commandWords({ argv, fill, env }: Worded): (input: string) => Word[] {
  const line = lineOf(argv);
  const values = Object.entries(env).flatMap(([name, value]) =>
    unnamed.includes(name) ? [] : value,
  );
  const templates = nested(line === undefined ? argv : split(line));
  const ofVariables = values.flatMap((value) => nested(["=", value]).slice(1));
  const texts = templates.map(({ text }) => text);
  return (input) => {
    const filled = commandArguments({ argv: texts, fill }, input);
    const words = templates.flatMap((template, i) => {
      const text = filled[i] ?? "";
      if (text === template.text) return template;
      const all = runsNext.test(template.after) ? nested([text]) : [{ ...template, text }];
      return all.map((word) => ({ ...word, isCommon: false }));
    });
    return withDirectories([...words, ...ofVariables].flatMap(withParts));
  };
}

function split(text: string): string[] {
  return (text.replaceAll("\\\n", "").match(tokens) ?? []).map((word) =>
    word.replace(
      quoting,
      (_, single?: string, double?: string, escaped: string = "") => single ?? double ?? escaped,
    ),
  );
}

/** A word with spaces may be one name, or a line for another shell. */
function nested(texts: readonly string[], depth = 0): Word[] {
  return texts.flatMap((text, i) => {
    const inner = depth < nestingMax ? split(text) : [];
    const isPlain = inner.length === 1 && inner[0] === text;
    const isTeed = texts[i - 2] === "tee" && texts[i - 1] === "-a";
    const word = { text, isCommon: true, after: isTeed ? ">>" : (texts[i - 1] ?? "") };
    return [word, ...(isPlain ? [] : nested(inner, depth + 1))];
  });
}

/** Adds the values in `--ref=a`, `-Ia`, `@a`, `a,b` and `file:///a`. */
function withParts(word: Word): Word[] {
  const { text } = word;
  if (text.length > pathCharsMax || text.includes("\0")) return [];
  if (!/^-|[=,:@]/.test(text)) return [word];
  const local = text.replace("file://", "").replace(/\w+:\/\/.*/s, "");
  const parts = [text, local.replace(/^[^=]*=|^-\w/, ""), ...local.split(/[=,:@]/)];
  return [...new Set(parts)].map((part) => ({ ...word, text: part }));
}

/** After `cd DIR`, a relative name may be in either directory. */
function withDirectories(words: readonly Word[]): Word[] {
  let directory: Word | undefined;
  return words.flatMap((word) => {
    if (word.text === "") return [];
    const isRelative = !/^[/~$]/.test(word.text);
    const moved = directory &&
      isRelative && {
        ...word,
        text: posix.join(directory.text, word.text),
        isCommon: directory.isCommon && word.isCommon,
      };
    if (word.after === "cd") directory = moved || word;
    return moved ? [word, moved] : word;
  });
}
