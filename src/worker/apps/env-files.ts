// Reads the files of --env-file. The syntax and the values are those of Node's own option. Node's parser is not used,
// because it reads only UTF-8, and some versions drop the variable after a byte order mark, an indented comment or a
// line of spaces.

import { readSavedText } from "../../lib/files/saved-text.ts";
import { type Log, silentLog } from "../../lib/log.ts";
import type { AppVariables } from "../slots/common/app-launch.ts";
import { appFailed } from "./app-options.ts";

export interface EnvFile {
  readonly variables: ReadonlyMap<string, string>;
  /** A problem never quotes the line, which may hold a secret. */
  readonly problems: readonly { readonly line: number; readonly problem: string }[];
}

/** These would change how Node itself is loaded. With Node's own option, they affect only its child processes. */
const loaderVariable = /^(?:LD_(?:PRELOAD|LIBRARY_PATH|AUDIT)|DYLD_\w+|OPENSSL_CONF)$/;

/**
 * Checks the files now. The returned function reads them again for each process, which therefore gets rotated secrets.
 * @throws SkeinError `app_failed`
 */
export function envFileReader(files: readonly string[], log: Log): () => AppVariables {
  let variables = readEnvFiles(files, log);
  return () => {
    try {
      variables = readEnvFiles(files, silentLog);
    } catch (error) {
      log.warn("failed to read the app's env files again; using their earlier values", { error });
    }
    const entries = Object.entries(variables);
    const env = Object.fromEntries(entries.filter(([name]) => !loaderVariable.test(name)));
    const late = entries.filter(([name]) => loaderVariable.test(name));
    const code = `for (const [name, value] of ${JSON.stringify(late)}) process.env[name] ??= value;`;
    const flag = `--import=data:text/javascript,${encodeURIComponent(code)}`;
    return { env, nodeFlags: late.length > 0 ? [flag] : [] };
  };
}

/** A later file overrides an earlier one. @throws SkeinError `app_failed` */
export function readEnvFiles(files: readonly string[], log: Log): Record<string, string> {
  const entries = files.flatMap((file) => {
    let isGuessed = false;
    const text = readSavedText(file, () => (isGuessed = true));
    if (text.includes("\0")) {
      const hint = "Save it as UTF-8. PowerShell's >> appends UTF-16.";
      throw appFailed(`${file} is not a text file, or mixes encodings.`, hint);
    }
    if (isGuessed) log.warn("an env file is not UTF-8; reading it as Windows-1252", { file });
    const { variables, problems } = parseEnvFile(text);
    for (const one of problems) log.warn("check this line of an env file", { file, ...one });
    return [...variables];
  });
  return Object.fromEntries(entries);
}

/** Matches one line, or several if a quoted value spans them. `\s` includes the byte order mark of a joined file. */
const statement =
  /[^\S\n]*(?:(?:export[ \t]+)?(?<name>[^\s=#]+)[^\S\n]*=[^\S\n]*(?<quoted>"[^"]*"|'[^']*'|`[^`]*`)?)?(?<rest>[^\n]*)\n/g;

export function parseEnvFile(text: string): EnvFile {
  const variables = new Map<string, string>();
  const problems = [];
  let line = 1;
  for (const match of `${text.replace(/\r\n?/g, "\n")}\n`.matchAll(statement)) {
    const { name, quoted, rest = "" } = match.groups ?? {};
    const bare = rest.replace(/#.*/s, "").trim();
    if (name !== undefined) variables.set(name, quoted === undefined ? bare : unquoted(quoted));
    const problem = problemOf(name, quoted, rest);
    if (problem !== undefined) problems.push({ line, problem });
    line += match[0].split("\n").length - 1;
  }
  return { variables, problems };
}

function unquoted(quoted: string): string {
  const value = quoted.slice(1, -1);
  return quoted.startsWith('"') ? value.replaceAll("\\n", "\n") : value;
}

/** `rest` is what follows the name and the quoted value, if there are any. */
function problemOf(name: string | undefined, quoted: string | undefined, rest: string) {
  if (name !== undefined && /[\p{Cc}\p{Cf}]/u.test(name))
    return "the name contains an invisible character";
  if (/^\s*(?:#|$)/.test(rest)) return undefined;
  if (name === undefined) return "the line is ignored, because it is not NAME=VALUE";
  if (quoted !== undefined) return `the text after the closing quote of ${name} is ignored`;
  if (/^["'`]/.test(rest)) return `the quote in the value of ${name} is never closed`;
  if (/^[“”„‘’]/.test(rest)) return `typographic quotes are part of the value of ${name}`;
  if (/^[^#]*[^\s#]#/.test(rest)) return `the value of ${name} ends at "#", unless you quote it`;
  return undefined;
}
