// Starts programs on Windows as execvp does elsewhere: a bare name is looked up on the PATH, and arguments stay text.
//
// Node's own lookup ignores batch files such as npm.cmd. It also prefers the working folder, where an input file
// could replace the program. cross-spawn does the latter too, and its carets survive only the first of the two
// times that cmd.exe parses an argument which a script passes on with %*.

import type { SpawnOptions } from "node:child_process";
import { lstatSync } from "node:fs";
import { extname, join, resolve } from "node:path";
import { isWindows } from "../platform.ts";
import { variableIn } from "./variables.ts";

/** Windows has no process groups, and the children of a detached process would each open a console window. */
export const ownGroup: Pick<SpawnOptions, "detached" | "windowsHide"> = {
  detached: !isWindows,
  windowsHide: true,
};

export interface Invocation {
  readonly file: string;
  readonly args: readonly string[];
  readonly windowsVerbatimArguments?: boolean;
}

interface ExecContext {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

/** The other types in PATHEXT are documents that a shell opens with their associated program. */
const runnable = [".com", ".exe", ".bat", ".cmd"];
const batchLineCharsMax = 8_191;
/** Skein suggests `echo` as the first job. Windows has no such program, and cmd.exe's built-in would print quotes. */
const echoArgs = ["-p", "process.argv.slice(1).join(' ')", "--"];

/** Throws with the codes of `spawn`. */
export function invocationOf(
  program: string,
  args: readonly string[],
  context: ExecContext,
): Invocation {
  if (!isWindows) return { file: program, args };
  const file = findProgram(program, context);
  if (file === undefined) {
    if (program === "echo") return { file: process.execPath, args: [...echoArgs, ...args] };
    throw failure("ENOENT", `spawn ${program} ENOENT`);
  }
  if (!/\.(?:bat|cmd)$/i.test(file)) return { file, args };
  const shell = join(process.env["SystemRoot"] ?? "C:\\Windows", "System32", "cmd.exe");
  const line = [
    "/d",
    "/e:on",
    "/v:off",
    "/s",
    "/c",
    `"${[file, ...args].map(batchWord).join(" ")}"`,
  ];
  if ([shell, ...line].join(" ").length > batchLineCharsMax)
    throw failure("E2BIG", `a batch file accepts at most ${batchLineCharsMax} characters`);
  return { file: shell, args: line, windowsVerbatimArguments: true };
}

function findProgram(program: string, { cwd, env }: ExecContext): string | undefined {
  const listIn = (name: string) =>
    variableIn(env, name)?.replaceAll('"', "").split(";").filter(Boolean);
  const folders = /[\\/:]/.test(program) ? ["."] : (listIn("PATH") ?? []);
  const endings = ["", ...(listIn("PATHEXT") ?? runnable)];
  let isDocument = false;
  for (const folder of folders) {
    const files = endings.map((ending) => resolve(cwd, folder, program + ending)).filter(isFile);
    const file = files.find((one) => runnable.includes(extname(one).toLowerCase()));
    if (file !== undefined) return file;
    isDocument ||= files.length > 0;
  }
  if (!isDocument) return undefined;
  throw failure(
    "EFTYPE",
    "Windows runs only .exe, .com, .bat and .cmd files, and ignores shebang lines",
  );
}

/** `stat` fails for the aliases of Store apps, such as python.exe. */
function isFile(path: string): boolean {
  try {
    return lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === false;
  } catch {
    return false; // The PATH may list a drive that is not connected.
  }
}

/**
 * A doubled quote keeps cmd.exe inside the quotes. No escape protects a percent sign from a script that expands its
 * arguments again, as `call` does.
 */
function batchWord(text: string): string {
  if (/[%\r\n]/.test(text))
    throw failure(
      "ERR_INVALID_ARG_VALUE",
      "the path and arguments of a batch file cannot contain % or a line break",
    );
  if (/^[\w#$*+./:?@\\-]+$/.test(text)) return text;
  const escaped = text.replace(/(\\*)("|$)/g, "$1$1$2$2");
  return `"${escaped}"`;
}

function failure(code: string, message: string): NodeJS.ErrnoException {
  return Object.assign(new Error(message), { code });
}
