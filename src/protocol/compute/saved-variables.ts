// How a job of --here refers to its submitter's variables, whose values stay in a file (K11).

/** The job's variable that holds the reference. The API never returns the values of a job's variables. */
export const savedVariablesName = "SKEIN_VARIABLES";

/** In a task, the submitter's XDG_STATE_HOME. Unlike one that the task's script sets, it names no other cluster. */
export const savedStateHomeName = "SKEIN_SAVED_STATE_HOME";

/** The path in a reference. Without the hash before it, no worker opens the file. */
export function savedVariablesPath(env: Readonly<Record<string, string>>): string | undefined {
  return env[savedVariablesName]?.replace(/^[^:]*:/, "");
}
