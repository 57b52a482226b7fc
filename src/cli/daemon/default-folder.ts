// Prevents a production cluster from creating its journal in a default directory, which would be lost with its container.
// `data: true` has the same check for an application. A path that the user has chosen is never refused.

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { volatileName } from "../../lib/files/file-systems.ts";
import { mastersDir } from "../../locations/master-addresses.ts";
import { readJoinedMaster } from "../../locations/joined-master.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { defaultDataDir, type Environment } from "../../sdk/locate.ts";
import { usageError } from "../text/errors.ts";

interface Storage {
  readonly data?: string | undefined;
  readonly journal?: string | undefined;
}

export function checkDefaultFolder(
  { data, journal }: Storage,
  env: Environment,
  volatileOf = volatileName,
): void {
  if (data || journal || env["SKEIN_DATA"]) return;
  // In the form `env.NODE_ENV`, a bundler may replace it with the value at build time.
  if (Reflect.get(env, "NODE_ENV") !== "production") return;
  const dir = defaultDataDir(env);
  if (existsSync(mastersDir(dir)) || readJoinedMaster(dir)) return;
  let existing = dir;
  while (!existsSync(existing)) existing = dirname(existing);
  const name = volatileOf(existing);
  if (name === undefined) return;
  throw usageError(
    `NODE_ENV is production, but the default data directory is on ${name}, so the jobs would be lost with this container or machine.`,
    `Pass --data with a path on a persistent volume, or store the journal in PostgreSQL. To accept the loss, pass --data ${shellWord(dir)}`,
  );
}
