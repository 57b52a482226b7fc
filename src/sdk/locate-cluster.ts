// Finds the cluster that a command or `connect` should use. Settings that client/resolver.ts does not find in the options
// or the environment come from the clusters that this machine has joined, or from the data directory.

import { join } from "node:path";
import { parseAddresses } from "../client/address.ts";
import {
  checkToken,
  resolveSettings,
  type ClusterSettings,
  type Variables,
} from "../client/resolver.ts";
import { SkeinError } from "../protocol/errors.ts";
import { dialerFor, mayHaveJoined, type Environment, type Located } from "./locate.ts";

export interface ClusterRequest extends ClusterSettings {
  readonly dataDir: string;
  /** The user has specified the data directory, so the user's joined clusters are ignored. */
  readonly onlyDataDir?: boolean;
  /** The user has named the directory of a master, which overrides the variables. */
  readonly prefersDataDir?: boolean;
  /** Finds the masters if no address is set, and no joined cluster applies. */
  readonly localMasters?: (hasToken: boolean) => Promise<readonly string[]>;
}

/** @throws SkeinError `invalid`, `unauthorized`, `usage` */
export async function locateCluster(request: ClusterRequest, env: Environment): Promise<Located> {
  const { dataDir, prefersDataDir } = request;
  const variables = await variablesIn(prefersDataDir ? { ...env, SKEIN_URL: undefined } : env);
  const settings = resolveSettings(request, variables);
  const isTokenOption = Boolean(request.token?.trim());
  if (mayHaveJoined(dataDir, env)) {
    const { chooseJoined } = await import("./choose-joined.ts");
    const joined = await chooseJoined({ ...request, ...settings, isTokenOption }, env);
    if (joined) return joined;
  }
  const local = settings.url ? undefined : await request.localMasters?.(Boolean(settings.token));
  const masters = local ?? parseAddresses(settings.url ?? "");
  const file = join(dataDir, "token");
  const own = prefersDataDir && !isTokenOption ? await readIfAllowed(file) : undefined;
  const token = own ?? settings.token ?? (await readIfAllowed(file));
  if (token === undefined) {
    const message = `No token: SKEIN_TOKEN is not set, and ${file} is not readable.`;
    throw new SkeinError("unauthorized", message);
  }
  checkToken(token, masters);
  return { masters, token, dialer: dialerFor(token, dataDir) };
}

/** Only SKEIN_TOKEN_FILE needs the code that reads files, so a usual start does not load it. */
async function variablesIn(env: Environment): Promise<Variables> {
  if (!env["SKEIN_TOKEN_FILE"]) return { variable: (name) => env[name] };
  return (await import("./secret-variable.ts")).variablesOf(env);
}

async function readIfAllowed(file: string): Promise<string | undefined> {
  const { BadText, readSavedText } = await import("../lib/files/saved-text.ts");
  try {
    return readSavedText(file).trim();
  } catch (error) {
    if (error instanceof BadText)
      throw new SkeinError("unauthorized", error.message, { hint: error.hint });
    return undefined; // No master has run here, or this user may not read its token.
  }
}
