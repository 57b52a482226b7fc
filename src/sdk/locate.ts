// Finds the cluster's addresses and token in the options, the environment, or the data directory.

import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { SkeinError } from "../protocol/errors.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** The first that is set of `$SKEIN_DATA`, `$XDG_STATE_HOME/skein`, and `~/.local/state/skein`. */
export function defaultDataDir(env: Environment = process.env): string {
  if (env["SKEIN_DATA"]) return env["SKEIN_DATA"];
  return join(env["XDG_STATE_HOME"] || join(homedir(), ".local", "state"), "skein");
}

/** Splits a comma-separated list of addresses. */
export function parseMasters(urls: string): string[] {
  return urls
    .split(",")
    .map((url) => url.trim())
    .filter((url) => url !== "");
}

export interface TokenOptions {
  readonly token?: string | undefined;
  readonly dataDir?: string | undefined;
}

/**
 * Returns the given token, `$SKEIN_TOKEN`, or the content of `token` in the data directory, in that order.
 *
 * @throws SkeinError `unauthorized` if none is available
 */
export async function findToken(
  { token, dataDir }: TokenOptions = {},
  env: Environment = process.env,
): Promise<string> {
  const given = token ?? env["SKEIN_TOKEN"];
  if (given) return given.trim();
  const file = join(dataDir ?? defaultDataDir(env), "token");
  try {
    return (await readFile(file, "utf8")).trim();
  } catch (cause) {
    throw new SkeinError(
      "unauthorized",
      `No token: SKEIN_TOKEN is not set, and ${file} is not readable.`,
      {
        cause,
      },
    );
  }
}
