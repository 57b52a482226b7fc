// Reads a single input from an argument or from stdin.

import { checkPlain } from "../../options/checker/plain-json.ts";
import { JsonText, stringifyExact } from "../../text/exact-json.ts";
import { numberJson } from "../../protocol/data/spellings.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { decoded } from "./decoded.ts";
import { jsonProblem, parses, readJson, type JsonOptions } from "./json-values.ts";

const notJson = "The input looks like JSON, but is not valid JSON";
const leadingComments = /^(?:\s*(?:(?:\/\/|#).*[\r\n]|\/\*[^]*?\*\/))+/;

/** Reads a function's input from an argument, or from stdin if the argument is "-". */
export async function functionInput(word: string, cli: Cli, encoding?: string): Promise<unknown> {
  const say = (notice: string) => cli.say(notice);
  if (word !== "-" && encoding !== undefined)
    throw usageError("--encoding applies only to stdin.", 'Omit it, or give "-" as the input.');
  if (word !== "-") return oneInput(word, { isCommand: false, say });
  let text = "";
  const source = { name: "stdin", bytes: cli.io.stdin, encoding, say };
  for await (const block of decoded(source, "any")) text += block;
  if (text.trim() === "") {
    throw usageError("stdin is empty.", 'Check its source. To send an empty string, write "".');
  }
  const hint = "Send exactly one JSON value. To send the text as a string, pipe it through jq -Rs.";
  const input = parseInput(text, { isCommand: false, say }, (cause) =>
    usageError(`${notJson}: ${jsonProblem(text, 1, cause)}`, hint),
  );
  if (input === text) say("stdin is not JSON, so it is sent as a string.");
  return input;
}

/** Text that is not JSON is a string, unless it looks like JSON whose quotes the shell has taken. */
export function oneInput(text: string, options: Omit<JsonOptions, "name">): unknown {
  // Node decodes arguments as UTF-8, and `"$(cat FILE)"` passes on a file's bytes and byte order mark.
  if (text.includes("\ufffd")) {
    throw usageError(
      "The input is not valid UTF-8, or contains the replacement character U+FFFD.",
      "Convert it with iconv. If you mean that character, write \\ufffd in a JSON string.",
    );
  }
  const hint = `Put it in single quotes, and its keys in double quotes: '{"width": 640}'.`;
  return parseInput(text.replace(/^\ufeff/, ""), options, () => usageError(`${notJson}.`, hint));
}

function parseInput(
  text: string,
  options: Omit<JsonOptions, "name">,
  explain: (cause: SyntaxError) => Error,
): unknown {
  try {
    return readJson(text, () => "The input", options);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    if (/^\s*[[{]/.test(text)) throw explain(cause);
    if (isCommentedJson(text))
      throw usageError(`${notJson}: it begins with a comment.`, "Remove the comments.");
    return text;
  }
}

/** Markdown and scripts also begin with "#", and remain strings. */
function isCommentedJson(text: string): boolean {
  const rest = text.replace(leadingComments, "").trimStart();
  return /^[[{]/.test(rest) && (parses(rest) || /^[[\s]*\{\s*["/]/.test(rest));
}

/** Encodes an input as plain JSON, in which a 64-bit integer keeps its digits. `what` names it in the error. */
export function exactJson(input: unknown, what: string): JsonText {
  const text = stringifyExact(input, numberJson);
  checkPlain(JSON.parse(text), what);
  return new JsonText(text);
}
