// Explains why a command could not start, with the exit code that shells, env, and xargs would use.

import { existsSync } from "node:fs";

export interface StartFailure {
  readonly message: string;
  /** 127 if the program does not exist, 126 if it cannot be executed. */
  readonly exitCode: 126 | 127;
}

const pathCharsMax = 200;

/** `folder` is the job's working directory, if it sets one. */
export function startFailure(
  program: string,
  error: NodeJS.ErrnoException,
  folder?: string,
): StartFailure {
  const failed = `the command "${program}" could not be started`;
  if (folder !== undefined && !existsSync(folder)) {
    const message = `${failed}: there is no folder ${folder} on this worker`;
    return { message, exitCode: 126 };
  }
  if (error.code !== "ENOENT" && error.code !== "ENOTDIR") {
    const why =
      error.code === "EACCES" ? "it is no program, or may not be executed" : error.message;
    return { message: `${failed}: ${why}. Look at its permissions (chmod +x)`, exitCode: 126 };
  }
  return { message: `${failed}: ${whyMissing(program, folder)}`, exitCode: 127 };
}

function whyMissing(program: string, folder: string | undefined): string {
  if (!program.includes("/")) {
    const { PATH: path = "" } = process.env;
    const shown = path.length > pathCharsMax ? `${path.slice(0, pathCharsMax)}…` : path;
    const hint = `Install it on this worker, or name it by its path (PATH is ${shown})`;
    return `there is no such program. ${hint}`;
  }
  if (program.startsWith("/")) {
    return existsSync(program)
      ? "the program that its first line names does not exist on this worker"
      : "there is no such file on this worker";
  }
  if (folder !== undefined) return `there is no such file in ${folder} on this worker`;
  return (
    "it runs in an empty folder of its own on a worker. " +
    "Give an absolute path, or the folder to start in (skein run --cwd)"
  );
}
