// Builds the environment of a command, and explains why it could not start. Tasks and replicas share both.

import { existsSync } from "node:fs";
import { isAbsolute, join, sep } from "node:path";
import { isWindows } from "../../../lib/platform.ts";
import { withSlashes } from "../../../lib/platform/paths.ts";
import { mergeVariables, temporaryVariables } from "../../../lib/platform/variables.ts";
import { savedStateHomeName } from "../../../protocol/compute/saved-variables.ts";
import { taskTokenUrlName } from "../../../protocol/access/token.ts";
import type { Labels } from "../../../protocol/model.ts";
import { assignedVariables } from "../common/device-variables.ts";
import {
  defaultPath,
  gpuNames,
  keptEnvironment,
  namesCluster,
} from "../common/kept-environment.ts";
import { cookieName } from "../common/process-tree.ts";
import { shortPathTo } from "../common/short-folder.ts";
import type { RunnerAttempt } from "../child/slot-attempt.ts";
import { pathIn } from "./command-folder.ts";
import { firstLineOf, whyNoInterpreter } from "./shebang.ts";

/** Reading all of `process.env` is slow, and nothing changes it in a process that runs commands. */
let inherited: Labels | undefined;

const cleanDefaults = {
  PATH: defaultPath,
  LANG: "C.UTF-8",
  // Python holds back its output to a pipe, and loses it when a timeout or a cancel ends the process.
  PYTHONUNBUFFERED: "1",
};

/**
 * Builds a command's environment.
 *
 * A command inherits only some of the worker's variables (kept-environment.ts) and gets its own TMPDIR. The
 * job's `env` overrides those, and SKEIN_* overrides everything. With --here, the submitter's `saved` variables
 * replace the worker's.
 *
 *   SKEIN_JOB, SKEIN_TASK, SKEIN_ATTEMPT, SKEIN_FENCE   identify the attempt
 *   SKEIN_INPUT   a file with the input as JSON
 *   SKEIN_OUT     a folder whose files become outputs
 *   SKEIN_SLOT    lets the slot find and kill processes that the command leaves running
 *   SKEIN_URL, SKEIN_TOKEN, SKEIN_PASS_URL   the task token, unless the job or the worker sets one of the first two
 *   SKEIN_CPUS    the full CPUs that it reserves, and the default of OMP_NUM_THREADS
 *   TRACEPARENT   the W3C trace context, if the submit had one (the job's `env` overrides it)
 *   RANK, …       for a member of a gang (../gang/environment.ts; the job's `env` overrides them)
 */
export function commandEnvironment(
  job: string,
  env: Labels,
  attempt: Pick<RunnerAttempt, "task" | "attempt" | "fence" | "trace"> &
    Partial<Pick<RunnerAttempt, "member" | "pass">>,
  folder: string,
  cpus?: number,
  saved?: Labels,
): Record<string, string> {
  inherited ??= keptEnvironment(process.env);
  const defaults = {
    // Otherwise each command would start a thread for every CPU of the machine. OpenBLAS, MKL and NumExpr fall back
    // to this variable. Setting theirs too would override a job that sets only this one.
    ...(cpus !== undefined && { OMP_NUM_THREADS: String(cpus) }),
    ...(saved ? ofSubmitter(saved, inherited) : { ...cleanDefaults, ...inherited }),
    ...temporaryVariables(shortPathTo(pathIn(folder, "tmp"))),
    ...(attempt.trace && { TRACEPARENT: attempt.trace.traceparent }),
    ...attempt.member?.environment,
    ...(saved?.["OMP_NUM_THREADS"] !== undefined && { OMP_NUM_THREADS: saved["OMP_NUM_THREADS"] }),
  };
  const own = mergeVariables<string>(defaults, env, {
    ...assignedVariables,
    ...(cpus !== undefined && { SKEIN_CPUS: String(cpus) }),
    SKEIN_JOB: job,
    SKEIN_TASK: String(attempt.task),
    SKEIN_ATTEMPT: String(attempt.attempt),
    SKEIN_FENCE: String(attempt.fence),
    SKEIN_INPUT: pathIn(folder, "input.json"),
    SKEIN_OUT: pathIn(folder, "out"),
    [cookieName]: process.env[cookieName] ?? "",
  });
  const { pass } = attempt;
  if (!pass || namesCluster(own)) return own;
  return Object.assign(own, {
    SKEIN_URL: pass.url,
    SKEIN_TOKEN: pass.token,
    [taskTokenUrlName]: pass.url,
  });
}

/** The worker still chooses the devices, and the cluster if its operator has named one. */
function ofSubmitter(saved: Labels, ofWorker: Labels): Labels {
  const winning = Object.entries(ofWorker).filter(
    ([name]) => gpuNames.includes(name) || /^(?:SKEIN|NVIDIA)_/.test(name),
  );
  const stateHome = saved["XDG_STATE_HOME"];
  return {
    ...saved,
    ...Object.fromEntries(winning),
    ...(stateHome && { [savedStateHomeName]: stateHome }),
  };
}

interface StartFailure {
  readonly message: string;
  /** 127 if the program does not exist, 126 if it cannot be executed. */
  readonly exitCode: 126 | 127;
}

const pathCharsMax = 200;

/**
 * Explains why a command could not start, with the exit code that shells, env, and xargs would use. The message
 * is journaled, so it must not show a PATH that `isSaved`.
 */
export function startFailure(
  program: string,
  error: NodeJS.ErrnoException,
  folder?: string,
  path = process.env["PATH"] ?? "",
  isSaved = false,
): StartFailure {
  const failed = `the command "${program}" could not be started`;
  if (folder !== undefined && !existsSync(folder)) {
    const message = `${failed}: the directory ${folder} does not exist on this worker. Select the workers that share it (--require), or send a copy (--dir)`;
    return { message, exitCode: 126 };
  }
  if (error.code !== "ENOENT" && error.code !== "ENOTDIR") {
    const why = error.code === "EACCES" ? "it is not an executable file" : error.message;
    const hint = isWindows
      ? "Start a script through its interpreter, as in `node script.js`"
      : "Check its permissions (chmod +x)";
    return { message: `${failed}: ${why}. ${hint}`, exitCode: 126 };
  }
  return { message: `${failed}: ${whyMissing(program, folder, path, isSaved)}`, exitCode: 127 };
}

function whyMissing(
  program: string,
  folder: string | undefined,
  path: string,
  isSaved: boolean,
): string {
  const line = firstLineOf(program, folder ?? ".", path);
  if (line !== undefined) return whyNoInterpreter(line);
  // Spaces alone are common in a path.
  if (/[|<>;&]|\s-|^[^/\\]*\s[^/\\]*$/.test(program)) {
    const shell = isWindows ? "cmd /c" : "sh -c";
    return `there is no such program, and no shell is involved. To run a shell line, put \`${shell}\` before it`;
  }
  if (!withSlashes(program).includes("/")) {
    if (folder !== undefined && existsSync(join(folder, program)))
      return `it is in the working directory, but not on the PATH. Write .${sep}${program}`;
    if (isSaved)
      return "program not found on your PATH. Install it on this worker, or specify its path";
    const shown = path.length > pathCharsMax ? `${path.slice(0, pathCharsMax)}…` : path;
    const other = isWindows ? "put `cmd /c` before a built-in command" : "add --conda PACKAGE";
    const hint = `Install it on this worker, ${other}, or specify its path (PATH is ${shown})`;
    return `program not found. ${hint}`;
  }
  if (isAbsolute(program)) return "there is no such file on this worker";
  if (folder !== undefined) return `there is no such file in ${folder} on this worker`;
  return (
    "it runs in its own empty directory on a worker. " +
    "Send the file (--in, or --send if it is an input) or its directory (--dir), or use a shared disk (--here or --cwd)"
  );
}
