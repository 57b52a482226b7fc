// The launcher: finds or starts the master of a data directory, and gets a token for an app (M7).
//
// - Launchers run one at a time, so a burst of processes starts one master. Safety does not depend on that: only the
//   master's own lock decides who may use the folder (M1).
// - A launcher may be killed at any point. The next one finds what it has started, or starts again.
// - Any master that responds is used, including that of `skein up`. replace.ts has the only exception.

import { join } from "node:path";
import { createClient } from "../../client/client.ts";
import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { isNoSpace } from "../../lib/files/no-space.ts";
import { readSavedText } from "../../lib/files/saved-text.ts";
import { writeWholeSync } from "../../lib/files/whole-file.ts";
import { engineName, isPostgresUrl } from "../../locations/journal-url.ts";
import { readJournalUrl, readMovedTo } from "../../locations/journal-file.ts";
import { leftAddresses } from "../../locations/master-addresses.ts";
import { isOlder, version } from "../../lib/version.ts";
import { httpTransport } from "../../link/http-transport.ts";
import { levelCaps } from "../../master/installation.ts";
import { plainAppName } from "../../protocol/access/app-scope.ts";
import { newToken, parseToken } from "../../protocol/access/token.ts";
import { isStateDir } from "../../locations/project-data.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { duration, sizeText } from "../../text/format.ts";
import { hashOfToken } from "../connection/invitation.ts";
import { holdersIn } from "../connection/local-masters.ts";
import { launcherDir } from "../connection/project.ts";
import { featureLevelOf } from "../daemon/level-flag.ts";
import { diskFull, isDiskFull, prepareFolder } from "./folder.ts";
import { launchedId, lockLauncher, logFile, pollMs, readLauncherFile } from "./launched.ts";
import { readLaunched, runningLaunched } from "./launched.ts";
import { stopIfOutdated } from "./replace.ts";
import { memoryIn, startDetached, type Detached, type StartOptions } from "./start.ts";

export interface EnsureOptions extends StartOptions {
  readonly app?: string | undefined;
}

export interface Ensured {
  readonly url: string;
  /** Only with `app`. */
  readonly token?: string;
  /** Why a master that should be replaced is still running. A later launch may succeed. */
  readonly outdated?: string | undefined;
  /** Names a setting that the running master does not have. */
  readonly ignored?: string | undefined;
}

/** How long a master that holds the lock may refuse connections. One that has halted needs a moment to exit. */
const refusedMs = 3_000;
const askMs = 10_000;
const stalls: readonly string[] = ["stalled", "journal_full", "outcome_unknown"];
const diskErrors: readonly string[] = ["data_unusable", "unreachable"];

export async function ensureRunning(options: EnsureOptions): Promise<Ensured> {
  const { dataDir } = options;
  const memoryBytes = memoryIn(options.env);
  const cap = featureLevelOf({}, options.env);
  prepareFolder(dataDir);
  try {
    using _lock = await lockLauncher(dataDir);
    checkNotMoved(dataDir);
    // Only the application removes its level cap by omitting the variable, because an operator's shell usually lacks it.
    const kept = cap === undefined && options.app === undefined ? lastLevelCap(dataDir) : undefined;
    const env = { ...options.env, ...(kept && { SKEIN_FEATURE_LEVEL: String(kept) }) };
    const found = runningLaunched(dataDir);
    const outdated = found && (await stopIfOutdated(found, { ...options, env }));
    const access = await findOrStart({ ...options, env });
    const ignored =
      ignoredCap(dataDir, cap) ?? ignoredMemory(dataDir, memoryBytes) ?? keptCapText(kept);
    return { ...access, outdated, ignored };
  } catch (error) {
    // SQLite has several errors for a full disk, and most of them have other causes too.
    const mayBeDisk = !(error instanceof SkeinError) || diskErrors.includes(error.code);
    throw isNoSpace(error) || (mayBeDisk && isDiskFull(dataDir)) ? diskFull(dataDir, error) : error;
  }
}

/** A different setting never causes a master to be replaced, because two applications may disagree about it. */
function ignoredMemory(dataDir: string, bytes: number | undefined): string | undefined {
  if (bytes === undefined) return undefined;
  const running = runningLaunched(dataDir);
  if (!running || running.memoryBytes === bytes) return undefined;
  const limit = running.memoryBytes === undefined ? "no limit" : sizeText(running.memoryBytes);
  return `SKEIN_MASTER_MEMORY is ${sizeText(bytes)}, but the master in ${dataDir} was started with ${limit}. Run \`skein master stop\`, and the application restarts it with the new limit.`;
}

function lastLevelCap(dataDir: string): number | undefined {
  const last = readLaunched(dataDir);
  return last?.version === version && last.code?.level === levelCaps.min
    ? levelCaps.min
    : undefined;
}

function keptCapText(level: number | undefined): string | undefined {
  if (level === undefined) return undefined;
  return `The feature level stays held at ${level}, until the application starts the master without SKEIN_FEATURE_LEVEL.`;
}

function ignoredCap(dataDir: string, cap: number | undefined): string | undefined {
  if (cap === undefined) return undefined;
  const level = runningLaunched(dataDir)?.code?.level ?? cap;
  if (level === cap) return undefined;
  const todo =
    level < cap
      ? "Run `skein master stop`, and the application restarts it with the new level."
      : "A level never drops, so remove the variable, or the next master will not start.";
  return `SKEIN_FEATURE_LEVEL is ${cap}, but the master in ${dataDir} was started with level ${level}. ${todo}`;
}

async function findOrStart(options: EnsureOptions): Promise<Ensured> {
  const { dataDir } = options;
  const end = performance.now() + limits.launchMs;
  let started: Detached | undefined;
  let refusedSince: number | undefined;
  let fault: SkeinError | undefined;
  for (; performance.now() < end; await delay(pollMs)) {
    const isLaunched = runningLaunched(dataDir) !== undefined;
    const other = isLaunched ? undefined : holdersIn(dataDir).find(({ id }) => id === launchedId);
    if (!isLaunched && !other) {
      if (started) throw await started.failure();
      // `skein journal move` may have held the master's lock until now.
      checkNotMoved(dataDir);
      started = await startDetached(options);
      continue;
    }
    const url = leftAddresses(dataDir).find(({ id }) => id === launchedId)?.url;
    if (url === undefined) continue;
    if (isLaunched) rememberPort(dataDir, url);
    const result = await admit(url, options).catch((error: unknown) => transient(error));
    if (!(result instanceof SkeinError)) return result;
    fault = result;
    // The application should learn the cause now, and not when the wait is over.
    if (stalls.includes(fault.code) && isDiskFull(dataDir)) throw diskFull(dataDir, fault);
    const isRefused = other && !other.isEnding && refusals.includes(fault.code);
    refusedSince = isRefused ? (refusedSince ?? performance.now()) : undefined;
    if (other && refusedSince !== undefined && performance.now() - refusedSince > refusedMs) {
      throw heldElsewhere(dataDir, other.by, fault);
    }
  }
  if (fault?.code === "not_yet") throw fault;
  const message = `The master in ${dataDir} was not ready within ${duration(limits.launchMs)}.`;
  throw new SkeinError("unreachable", fault ? `${message} ${fault.message}` : message, {
    hint: `See ${logFile(dataDir)}. If it hangs, run \`skein master stop\`, and the application starts another.`,
  });
}

/** From another container, the master's address reaches either nothing or the master of another directory. */
const refusals: readonly string[] = ["unreachable", "unauthorized"];

/** Otherwise a developer's copy of the application would join production, and run its jobs. */
function checkNotMoved(dataDir: string): void {
  const url = readMovedTo(dataDir) ?? readJournalUrl(dataDir);
  if (url === undefined) return;
  const reset = isStateDir(dataDir) ? "delete that folder" : "give `data` a new folder";
  throw new SkeinError("invalid", `The journal of ${dataDir} has moved to ${engineName(url)}.`, {
    hint: `Use ${isPostgresUrl(url) ? "`database`, or " : ""}\`url\` and \`token\` instead of \`data\`. For a new local queue, ${reset}.`,
  });
}

/** `skein worker` and an open dashboard find the next master only if it has the same port. */
function rememberPort(dataDir: string, url: string): void {
  const { port } = new URL(url);
  if (readLauncherFile(dataDir, "port") === port) return;
  writeWholeSync(join(launcherDir(dataDir), "port"), `${port}\n`);
}

async function admit(url: string, { dataDir, app }: EnsureOptions): Promise<Ensured> {
  const token = readSavedText(join(dataDir, "token")).trim();
  const client = createClient({ masters: [url], token, transport: httpTransport, retryMs: 0 });
  const { version: theirs } = await client.version({ retryMs: 0, signal: soon() });
  if (isOlder(theirs, levelCaps.release)) {
    const message = `The master that is running in ${dataDir} has version ${theirs}, but Skein ${version} needs ${levelCaps.release} or later.`;
    throw new SkeinError("protocol_version", message, { hint: "Stop that master, or upgrade it." });
  }
  if (app === undefined) return { url };
  return { url, token: await appToken(client, dataDir, app) };
}

/** Creating a token is idempotent, so the same request confirms a stored one. One that was revoked is replaced. */
async function appToken(client: Client, dataDir: string, app: string): Promise<string> {
  const file = `${plainAppName(app)}.token`;
  const stored = readLauncherFile(dataDir, file);
  if (stored && parseToken(stored) && !(await conflictOf(client, app, stored))) return stored;
  const token = newToken(undefined);
  writeWholeSync(join(launcherDir(dataDir), file), `${token}\n`);
  const conflict = await conflictOf(client, app, token);
  if (conflict) throw conflict;
  return token;
}

/** Registers the token, or returns why it cannot. The app's own name may be reserved, or belong to a worker. */
async function conflictOf(client: Client, app: string, token: string) {
  const terms = { role: "app" as const, app, queues: ["*"], hash: hashOfToken(token) };
  let conflict: SkeinError | undefined;
  for (const name of [plainAppName(app), `app-${plainAppName(app)}`]) {
    try {
      await client.makeToken({ ...terms, name }, { retryMs: 0, signal: soon() });
      return undefined;
    } catch (error) {
      if (!(error instanceof SkeinError) || error.code !== "conflict") throw error;
      conflict ??= error;
    }
  }
  return conflict;
}

function soon(): AbortSignal {
  return AbortSignal.timeout(askMs);
}

/** Returns the error if it is transient, and throws it otherwise. */
function transient(error: unknown): SkeinError {
  if (error instanceof Error && error.name === "TimeoutError") {
    return new SkeinError("stalled", "It does not respond.");
  }
  if (!(error instanceof SkeinError)) throw error;
  const mayPass = error.kind.retryable || error.code === "outcome_unknown";
  if (mayPass || refusals.includes(error.code)) return error;
  throw error;
}

function heldElsewhere(dataDir: string, by: string, cause: SkeinError): SkeinError {
  const message = `A master is running in ${dataDir} (${by}), but cannot be used from here. ${cause.message}`;
  return new SkeinError("conflict", message, {
    hint: "It may be in another container. Give each container its own folder, or run one master for all of them and use `url` and `token`.",
    cause,
  });
}
