// Reads the files of --env-file. The syntax and the values are those of Node's own option.
//
// Neither `util.parseEnv` nor `dotenv` reports a line that it misreads, so both would silently cut the password in
// A=pa#ss. They also alter valid files. Node 26 takes the next line as the value of "A= ", and an indented "#A=1" as
// a variable. dotenv 18 puts a carriage return into "C:\repo", and drops a name such as Db:Password.

import { BadText, readSavedText } from "../../lib/files/saved-text.ts";
import { type Log, silentLog } from "../../lib/log.ts";
import type { AppVariables } from "../slots/common/app-launch.ts";
import { slotEnvironment } from "../slots/parent/slot-child.ts";
import { appFailed } from "./app-options.ts";

export interface EnvFile {
  readonly variables: ReadonlyMap<string, string>;
  readonly problems: readonly EnvProblem[];
  /** The numbers of the lines that cannot be part of any variable, such as `set -a`. */
  readonly ignored: readonly number[];
}

interface EnvProblem {
  readonly line: number;
  /** It never quotes the line, which may hold a secret. */
  readonly problem: string;
  readonly remedy: string;
  /** The variable whose value is misread. It is absent if the problem may also swallow another variable. */
  readonly name?: string;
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

/**
 * A later file overrides an earlier one, and the worker's own variables override them all. A misread value is an error
 * unless it is overridden.
 * @throws SkeinError `app_failed`
 */
export function readEnvFiles(files: readonly string[], log: Log): Record<string, string> {
  const own = slotEnvironment("");
  const parsed = files.map((file) => ({ file, ...parseEnvFile(textOf(file)) }));
  for (const [i, { file, problems, ignored }] of parsed.entries()) {
    for (const line of ignored) log.warn("ignoring a line of an env file", { file, line });
    const isOverridden = (name: string) =>
      own[name] !== undefined || parsed.slice(i + 1).some(({ variables }) => variables.has(name));
    const used = problems.find(({ name }) => name === undefined || !isOverridden(name));
    if (used) throw appFailed(`${file}, line ${used.line}: ${used.problem}.`, used.remedy);
  }
  return Object.fromEntries(parsed.flatMap(({ variables }) => [...variables]));
}

function textOf(file: string): string {
  try {
    return readSavedText(file);
  } catch (error) {
    throw error instanceof BadText ? appFailed(error.message, error.hint) : error;
  }
}

/** Matches one line, or several if a quoted value spans them. `\s` includes the byte order mark of a joined file. */
const statement =
  /[^\S\n]*(?:(?:export[ \t]+)?(?<name>[^\s=#]+)[^\S\n]*=(?<space>[^\S\n]*)(?<quoted>"[^"]*"|'[^']*'|`[^`]*`)?)?(?<rest>[^\n]*)\n/g;

export function parseEnvFile(text: string): EnvFile {
  const variables = new Map<string, string>();
  let problems: EnvProblem[] = [];
  const ignored: number[] = [];
  let line = 1;
  let followsBareValue = false;
  for (const match of `${text.replace(/\r\n?/g, "\n")}\n`.matchAll(statement)) {
    const { name, space = "", quoted, rest = "" } = match.groups ?? {};
    const lines = match[0].split("\n").length - 1;
    const bare = rest.replace(/#.*/s, "").trim();
    if (name !== undefined) {
      variables.set(name, quoted === undefined ? bare : unquoted(quoted));
      problems = problems.filter((earlier) => earlier.name !== name);
      const found = problemOfValue(name, quoted, space + rest);
      // A quote that is not closed on its line swallows the variables up to the next one.
      if (found) problems.push({ line, ...found, ...(lines === 1 && { name }) });
    } else if (bare !== "" && (followsBareValue || /[=:]/.test(bare))) {
      const remedy =
        "Write it in that form, or start it with #. Quote a value that has several lines.";
      problems.push({ line, problem: "the line is not NAME=VALUE", remedy });
    } else if (bare !== "") ignored.push(line);
    followsBareValue = name !== undefined && quoted === undefined;
    line += lines;
  }
  return { variables, problems, ignored };
}

function unquoted(quoted: string): string {
  const value = quoted.slice(1, -1);
  return quoted.startsWith('"') ? value.replaceAll("\\n", "\n") : value;
}

/** `rest` is what follows the equals sign, apart from a quoted value. */
function problemOfValue(name: string, quoted: string | undefined, rest: string) {
  if (/[\p{Cc}\p{Cf}]/u.test(name))
    return { problem: "the name contains an invisible character", remedy: "Type the name again." };
  const remedy = `Enclose the entire value in a kind of quote that it does not contain, as in ${name}='…'.`;
  const because = (problem: string) => ({ problem, remedy });
  if (quoted !== undefined) {
    if (/^\s*(?:#|$)/.test(rest)) return undefined;
    return because(`there is text after the closing quote of ${name}`);
  }
  if (/^\s*["'`]/.test(rest)) return because(`the quote in the value of ${name} is never closed`);
  if (/^\s*[“”„‘’]/.test(rest)) return because(`the value of ${name} has typographic quotes`);
  if (/^(?:[^#]*[^\s#])?#/.test(rest)) return because(`the value of ${name} ends at "#"`);
  return undefined;
}
