// Gives a command of --here what its submitter's shell would: the variables, the functions and the umask (K11).

import { readVariables, type SavedVariables } from "../../../files/variables-file.ts";
import { savedVariablesName } from "../../../protocol/compute/saved-variables.ts";
import { endReasons, type TaskError } from "../../../protocol/model.ts";
import type { SlotCode, SlotJob } from "../common/wire.ts";

type Command = Extract<SlotCode, { kind: "command" }>;

type HereCommand =
  | { readonly code: Command; readonly saved: SavedVariables }
  | { readonly reason: number; readonly error: TaskError };

const remedy =
  "Submit it again, for workers that run as you and share your home directory (--require). For other workers, use --cwd . with --env instead of --here";

/**
 * Returns the command, or why it cannot run. The reference to the saved variables is removed, so that the command
 * cannot reread them later.
 */
export function hereCommand(code: Command, here: NonNullable<SlotJob["here"]>): HereCommand {
  const { [savedVariablesName]: reference = "", ...env } = code.env;
  const saved = here.saved ?? readVariables(reference);
  if (!("problem" in saved)) return { code: { ...code, argv: here.argv, env }, saved };
  const message = `the command was not started, because the variables of --here are unavailable: ${saved.problem}. ${remedy}`;
  const error = { name: "CommandFailed", message, exitCode: 126 };
  return { reason: endReasons.load.code, error };
}

/** An exported function takes precedence over a program, and only bash can call it. */
export function asInShell(
  argv: readonly string[],
  saved: SavedVariables | undefined,
): readonly string[] {
  const isFunction = saved && `BASH_FUNC_${argv[0]}%%` in saved.variables;
  return isFunction ? ["bash", "-c", '"$@"', "bash", ...argv] : argv;
}

/** A process can only inherit its umask. The slot's own files must stay accessible to it meanwhile. */
export function withUmask<T>(saved: SavedVariables | undefined, spawn: () => T): T {
  if (!saved) return spawn();
  const before = process.umask(saved.umask & 0o077);
  try {
    return spawn();
  } finally {
    process.umask(before);
  }
}
