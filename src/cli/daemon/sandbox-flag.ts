// The option --sandbox, and the locations of Skein's secrets that it hides from tasks.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { makeDir } from "../../lib/files/make-dir.ts";
import { isPostgresUrl, postgresUrlParts } from "../../locations/journal-url.ts";
import { readJournalUrl } from "../../locations/journal-file.ts";
import { stateDirsName, variablesFolderName } from "../../locations/project-data.ts";
import { configDir, defaultDataDir, type Environment } from "../../sdk/locate.ts";
import type { SandboxOptions } from "../../worker/slots/parent/sandbox.ts";
import { collected } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";
import { secretFiles } from "../../sdk/secret-names.ts";

export interface SandboxFlags {
  readonly sandbox?: boolean | undefined;
  /** More paths to hide. */
  readonly hide?: readonly string[] | undefined;
  readonly data?: string | undefined;
  readonly tokenFile?: string | undefined;
}

export function sandboxOptions(command: Command): Command {
  return command
    .option("--sandbox", "hide Skein's files and other processes from tasks (needs bubblewrap)")
    .option("--hide <path>", "with --sandbox, also hide this path; may be repeated", collected);
}

/** Returns the same options as arguments for the workers of `skein up`. `key` belongs to the master's --cert. */
export function sandboxWords(
  flags: SandboxFlags & { readonly key?: string | undefined },
): string[] {
  const { sandbox, hide = [], key } = flags;
  const paths = sandbox && key !== undefined ? [...hide, key] : hide;
  return [...(sandbox ? ["--sandbox"] : []), ...paths.flatMap((path) => ["--hide", path])];
}

export function sandboxOf(flags: SandboxFlags, env: Environment): SandboxOptions | undefined {
  const { sandbox, hide = [], data = defaultDataDir(env), tokenFile } = flags;
  if (!sandbox) {
    if (hide.length === 0) return undefined;
    throw usageError("--hide requires --sandbox.", "Add --sandbox.");
  }
  const missing = hide.find((path) => !existsSync(path));
  if (missing !== undefined) {
    throw usageError(`--hide: ${missing} does not exist.`, "Correct the path, or create it first.");
  }
  // A master of the same user may keep its data in a default location, regardless of this worker's options.
  const usual = defaultDataDir({ ...env, SKEIN_DATA: "" });
  const beside = (dir: string) =>
    [stateDirsName, variablesFolderName].map((name) => join(dir, "..", name));
  const defaults = [usual, defaultDataDir({})];
  const dataDirs = [data, defaultDataDir(env), ...defaults, ...defaults.flatMap(beside)];
  for (const dir of [usual, ...beside(usual), configDir(env)]) makeEarly(dir);
  const keys = dataDirs.flatMap((dir) => journalKeys(readJournalUrl(dir)));
  const files = [...(tokenFile === undefined ? [] : [tokenFile]), ...keys];
  return {
    hidden: [...dataDirs, configDir(env), configDir({}), ...files, ...secretFiles(env), ...hide],
  };
}

/** Creates the directory now. If it were created later, as by the first `skein join`, running slots could read it. */
function makeEarly(dir: string): void {
  try {
    makeDir(dir, 0o700);
  } catch {
    // A service's user may have no home. Then no token can be stored there either.
  }
}

/** Whoever has the key of the journal's client certificate controls the cluster. */
export function journalKeys(url = ""): string[] {
  const ofPostgres = isPostgresUrl(url) ? postgresUrlParts(url)?.query : undefined;
  const query = ofPostgres ?? new URLSearchParams(url.split("?")[1]);
  return ["key", "sslkey"].flatMap((name) => query.getAll(name));
}
