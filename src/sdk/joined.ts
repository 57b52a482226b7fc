// Reads and writes the files in which `skein join` keeps a cluster's addresses and this machine's token.
//
// A person has one file for each cluster, `NAME.json` in ~/.config/skein. A worker has the file `joined` in its
// data directory, or `joined@HOST` if another host has that file. All are JSON with mode 0600. No error quotes their content.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { makeDir } from "../lib/files/make-dir.ts";
import {
  makeWholeSync,
  renameOverSync,
  syncFolderSync,
  writeWholeSync,
} from "../lib/files/whole-file.ts";
import { parseToken } from "../protocol/access/token.ts";
import { SkeinError } from "../protocol/errors.ts";
import { isSameAddress } from "../client/address.ts";
import { configDir, firstWorkerFile, hostOf, hostWorkerFile, type Environment } from "./locate.ts";

export interface Joined {
  /** Where this is stored. */
  readonly file: string;
  readonly token: string;
  /** The token's name, which is also a worker's id. */
  readonly name: string;
  readonly role: string;
  /** The URL that the user gave. It is always kept, because it may be a forwarded port. */
  readonly url: string;
  /** The URLs that the masters last reported. */
  readonly masters: readonly string[];
  readonly journalId?: string | undefined;
  /** The hash of the invitation, to recognize a join command that is run a second time. */
  readonly invitation?: string | undefined;
  /** The host on which a worker last started. Releases before 0.10.0 did not record it. */
  readonly host?: string | undefined;
  /** The options of `skein join` for a worker. */
  readonly workerWords?: readonly string[] | undefined;
}

const extension = ".json";

export function personFile(cluster: string, env: Environment): string {
  return join(configDir(env), cluster + extension);
}

export function personFiles(env: Environment): string[] {
  const dir = configDir(env);
  const names = existsSync(dir) ? readdirSync(dir).toSorted() : [];
  return names.filter((name) => name.endsWith(extension)).map((name) => join(dir, name));
}

/**
 * The path of the file for this host's worker, whether or not it exists. Hosts that share a home directory also share the
 * data directory.
 */
export function workerFile(dataDir: string, env: Environment): string {
  const [first, own] = [firstWorkerFile(dataDir), hostWorkerFile(dataDir, env)];
  if (existsSync(own)) return own;
  const [joined] = readIntact([first]);
  return joined?.host === undefined || isOfThisHost(joined, env) ? first : own;
}

/**
 * Earlier releases did not record the host. Their workers are recognized by name, because a worker is named after its
 * host by default.
 */
export function isOfThisHost({ host, name }: Joined, env: Environment): boolean {
  const names = [name, name.replace(/-[\da-f]{6}$/, "")];
  // The default name ignores SKEIN_HOSTNAME.
  if (host === undefined && names.includes(hostOf({}))) return true;
  return [host, ...names].includes(hostOf(env));
}

/** Lists the person's files, and then the worker's. */
export function joinedFiles(
  dataDir: string,
  env: Environment,
  ofWorker = workerFile(dataDir, env),
): string[] {
  return [...personFiles(env), ...[ofWorker].filter((file) => existsSync(file))];
}

/** Returns the name that `--url` takes for a person's file. */
export function clusterName(file: string): string {
  return basename(file, extension);
}

/** @throws SkeinError `usage` if the file is damaged */
export function readJoined(file: string): Joined {
  const joined = parseJoined(file, readFileSync(file, "utf8"));
  if (joined) return joined;
  throw new SkeinError("usage", `${file} is corrupt: it does not contain an address and a token.`, {
    hint: "Delete the file, and join again with a new join command from `skein invite`.",
  });
}

/** Skips missing and damaged files, so that one of them does not block the other clusters. */
export function readIntact(files: readonly string[]): Joined[] {
  return files.flatMap((file) => {
    try {
      return [readJoined(file)];
    } catch {
      return []; // A command that needs this very file reports the error.
    }
  });
}

function parseJoined(file: string, text: string): Joined | undefined {
  try {
    // The fields are checked below. `trim` removes the byte order mark that some editors add.
    const joined = { ...(JSON.parse(text.trim()) as Joined), file };
    const { token, name, role, url, masters, workerWords = [] } = joined;
    const hasTexts =
      Array.isArray(workerWords) &&
      [token, name, role, ...workerWords].every((field) => typeof field === "string");
    const hasUrls = [url, ...masters].every((one) => /^https?:$/.test(new URL(one).protocol));
    return hasTexts && hasUrls && parseToken(token) ? joined : undefined;
  } catch {
    return undefined; // The parser's message would quote the token.
  }
}

export function writeJoined({ file, ...fields }: Joined): void {
  makeDir(dirname(file), 0o700);
  // Several commands may write at once, so each has a temporary file of its own.
  const temp = `${file}.${process.pid}`;
  writeWholeSync(temp, `${JSON.stringify(fields, null, 2)}\n`);
  renameOverSync(temp, file);
  syncFolderSync(dirname(file));
}

/** Like `writeJoined`, but returns false if the file exists. Of several hosts that race, one succeeds. */
export function createJoined({ file, ...fields }: Joined): boolean {
  makeDir(dirname(file), 0o700);
  return makeWholeSync(file, `${JSON.stringify(fields, null, 2)}\n`);
}

/** Stores the masters' current addresses, unless this machine has left or joined again in the meantime. */
export function rememberMasters({ file, token }: Joined, urls: readonly string[]): void {
  const [now] = readIntact([file]);
  const masters = [...new Set(urls.filter((url) => url.startsWith("https://")))].toSorted();
  if (now?.token !== token || masters.length === 0) return;
  try {
    if (masters.join() !== now.masters.join()) writeJoined({ ...now, masters });
  } catch {
    // The disk may be full or read-only. The old addresses are still worth trying.
  }
}

/** A token without a pin cannot verify its cluster, so it is sent only to the URL that the user gave. */
export function urlsOf({ url, masters, token }: Joined): string[] {
  if (parseToken(token)?.pin === undefined) return [url];
  return [url, ...masters.filter((master) => !isSameAddress(master, url))];
}

export function isAt(joined: Joined, url: string): boolean {
  return urlsOf(joined).some((known) => isSameAddress(known, url));
}

/** Whether two tokens have the same pin. */
export function isSameCluster(token: string, other: string): boolean {
  const pin = parseToken(token)?.pin;
  return pin !== undefined && pin === parseToken(other)?.pin;
}
