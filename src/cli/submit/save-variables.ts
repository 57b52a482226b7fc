// Writes the files of --here into the user's state directory, and deletes those that have expired (K11).

import { createHmac, randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makePrivateDir } from "../../lib/files/private-files.ts";
import { makeWholeSync, renameOverSync, syncFolderSync } from "../../lib/files/whole-file.ts";
import { variablesFolderName } from "../../locations/project-data.ts";
import { daysKept, locationOf, type SavedVariables } from "../../files/variables-file.ts";
import type { Environment } from "../../sdk/locate.ts";
import { stateHome } from "../process/state-home.ts";
import { isOfSession } from "./shell-variables.ts";

export const dayMs = 24 * 3_600_000;

export interface Saving extends SavedVariables {
  /** How long the file stays after its last use. */
  readonly days: number;
  /** Names a submit that may be repeated. Its reference is then the same from every terminal. */
  readonly repeatedAs?: string | undefined;
}

export function variablesFolder(env: Environment): string {
  return join(stateHome(env), variablesFolderName);
}

/** Returns a keyed hash function. Only the folder's owner has the key, so nobody else can guess a text from its hash. */
export function keyedHash(folder: string): (text: string) => string {
  const file = join(folder, "key");
  makePrivateDir(folder);
  if (!existsSync(file)) makeWholeSync(file, randomBytes(32).toString("hex"));
  const key = readFileSync(file);
  return (text) => createHmac("sha256", key).update(text).digest("hex");
}

/** Returns the reference for the job. Equal variables share one file. */
export function saveVariables(folder: string, saving: Saving): string {
  const { umask, days, repeatedAs } = saving;
  const { hashed = [], unhashed = [] } = Object.groupBy(
    Object.entries(saving.variables),
    ([name]) => (repeatedAs !== undefined && isOfSession(name) ? "unhashed" : "hashed"),
  );
  const key = keyedHash(folder)(JSON.stringify([repeatedAs, hashed, umask]));
  const [variables, session] = [Object.fromEntries(hashed), Object.fromEntries(unhashed)];
  const content = { key, variables, session, umask };
  const { path, reference } = locationOf(content, folder, days);
  const text = JSON.stringify(content);
  if (existsSync(path) && readFileSync(path, "utf8") === text) {
    const now = new Date();
    utimesSync(path, now, now);
    return reference;
  }
  // Several commands may write it at once. An abandoned temporary file has a name that expires too.
  const temp = join(folder, `${randomBytes(16).toString("hex")}.1d`);
  writeFileSync(temp, text, { mode: 0o600, flush: true });
  renameOverSync(temp, path);
  syncFolderSync(folder);
  return reference;
}

/** Checks at most once a day. `mayBeNeeded` is called only if a file has expired, and can postpone the deletion. */
export async function deleteExpired(
  folder: string,
  now: number,
  mayBeNeeded: () => Promise<boolean>,
): Promise<void> {
  const usedAt = (name: string) => statSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs;
  if (now - (usedAt("checked") ?? 0) < dayMs) return;
  writeFileSync(join(folder, "checked"), `${now}\n`, { mode: 0o600 });
  const isExpired = (name: string) =>
    now - (usedAt(name) ?? now) > (daysKept(name) ?? Infinity) * dayMs;
  const expired = readdirSync(folder).filter(isExpired);
  if (expired.length === 0 || (await mayBeNeeded())) return;
  // Another command may have used one meanwhile.
  for (const name of expired) if (isExpired(name)) rmSync(join(folder, name), { force: true });
}
