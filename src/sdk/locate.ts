// The files and variables in which a machine keeps the addresses and tokens of its clusters.

import { existsSync, readdirSync } from "node:fs";
import { homedir, hostname } from "node:os";
import { basename, join, resolve } from "node:path";
import { Dialer } from "../lib/tls/dialer.ts";
import { parseToken } from "../protocol/access/token.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface Located {
  readonly masters: readonly string[];
  readonly token: string;
  /** Opens connections over which the token can safely be sent. */
  readonly dialer: Dialer;
  /** The addresses come from `skein join`. */
  readonly isJoined?: boolean;
  /** Stores the masters' current addresses for the next command. */
  readonly remember?: ((urls: readonly string[]) => void) | undefined;
}

/** The first that is set of `$SKEIN_DATA`, `$XDG_STATE_HOME/skein`, and `~/.local/state/skein`. */
export function defaultDataDir(env: Environment = process.env): string {
  if (env["SKEIN_DATA"]) return env["SKEIN_DATA"];
  return join(env["XDG_STATE_HOME"] || join(homedir(), ".local", "state"), "skein");
}

/** The folder of the clusters that a person has joined. */
export function configDir(env: Environment): string {
  return join(env["XDG_CONFIG_HOME"] || join(env["HOME"] || homedir(), ".config"), "skein");
}

/** The name that distinguishes this host from others that share its data directory. */
export function hostOf(env: Environment): string {
  return (env["SKEIN_HOSTNAME"] || hostname()).replace(/[^\w.-]/g, "-");
}

/** The file of the first worker that joined in a data directory. */
export function firstWorkerFile(dataDir: string): string {
  return join(dataDir, "joined");
}

/** The file of this host's worker, if the first one belongs to another host. */
export function hostWorkerFile(dataDir: string, env: Environment): string {
  return join(dataDir, `joined@${hostOf(env)}`);
}

/** The files of the workers of all hosts. */
export function workerFiles(dataDir: string): string[] {
  const names = existsSync(dataDir) ? readdirSync(dataDir) : [];
  return names.filter((name) => /^joined(@|$)/.test(name)).map((name) => join(dataDir, name));
}

/**
 * Whether the folder holds tokens. A data directory can have any name, so it is also recognized by its files. Such a
 * folder is never uploaded, because it holds secrets and changes constantly.
 */
export function holdsTokens(folder: string): boolean {
  if (basename(folder) === ".skein" || folder === resolve(configDir(process.env))) return true;
  // This repeats `variablesFolderName`, because importing its module would slow down every command.
  if (basename(folder) === "skein-variables") return true;
  const has = (name: string) => existsSync(join(folder, name));
  if (has("token")) return has("masters") || has("journal.db") || has("joined-master");
  return has("workers") && workerFiles(folder).length > 0;
}

export function mayHaveJoined(dataDir: string, env: Environment): boolean {
  const paths = [configDir(env), firstWorkerFile(dataDir), hostWorkerFile(dataDir, env)];
  return paths.some((path) => existsSync(path));
}

/** The cluster's own token has no pin, and relies on the certificate in its data directory. */
export function dialerFor(token: string, dataDir: string): Dialer {
  const parts = parseToken(token);
  return new Dialer(parts ? { pin: parts.pin } : { certificateFile: join(dataDir, "tls.pem") });
}
