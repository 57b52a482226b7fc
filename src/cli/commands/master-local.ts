// skein master --ensure and skein master stop: the master that an application starts with its option `data`.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { Command } from "commander";
import { isPostgresUrl } from "../../locations/journal-url.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { listed } from "../../text/format.ts";
import { launcherDir, rememberProject } from "../connection/project.ts";
import type { Cli } from "../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";
import { homePath } from "../text/render.ts";

export interface LocalFlags {
  readonly data?: string | undefined;
  readonly json?: boolean | undefined;
  readonly app?: string | undefined;
  readonly owner?: number | undefined;
}

const ensureFlags = ["ensure", "data", "json", "app", "owner", "color", "ascii", "debug"];
const askMs = 2_000;

export async function runEnsure(command: Command, cli: Cli): Promise<void> {
  const flags = command.opts<LocalFlags>();
  const { app, owner, json } = flags;
  if (command.getOptionValue("database") === "-" && app !== undefined) return runLookUp(app, cli);
  const isGiven = (name: string) => command.getOptionValueSource(name) === "cli";
  const extra = command.options.find(
    (one) => isGiven(one.attributeName()) && !ensureFlags.includes(one.attributeName()),
  );
  if (extra) {
    const hint = "Run `skein master` without --ensure. An application uses that master too.";
    throw usageError(`--ensure cannot be combined with ${extra.long}.`, hint);
  }
  const dataDir = await folderOf(flags, cli);
  const { ensureRunning } = await import("../launcher/ensure.ts");
  const ensured = await ensureRunning({ dataDir, app, owner, env: cli.io.env }).catch(
    async (thrown: unknown) => {
      if (!(thrown instanceof SkeinError)) throw thrown;
      const incomplete = await incompleteInstall(thrown);
      const error = incomplete ?? thrown;
      // The library rethrows this error in the application.
      if (json) cli.jsonLine({ error: toProblem(error), isIncomplete: incomplete && true });
      throw error;
    },
  );
  const { url, token, outdated, ignored } = ensured;
  if (app !== undefined && owner === undefined) rememberProject(dataDir);
  if (json) return cli.jsonLine({ ...ensured, data: dataDir });
  for (const warning of [outdated, ignored]) {
    if (warning) cli.say(`${cli.err.symbols.warn} ${warning}`);
  }
  const shownPath = homePath(dataDir, cli.io.env["HOME"]);
  const text = `${cli.err.symbols.ok} master ready  ${url}   (data: ${shownPath})`;
  cli.sayNext(text, [
    "stop",
    `skein master stop${flags.data ? ` --data ${shellWord(flags.data)}` : ""}`,
  ]);
  if (token !== undefined) cli.print(`SKEIN_URL=${url}\nSKEIN_TOKEN=${token}\n`);
}

/** For `createWorker({ database })`. The URL arrives on stdin, because other users can read the arguments. */
async function runLookUp(app: string, cli: Cli): Promise<void> {
  const { text } = await import("node:stream/consumers");
  const { lookUpForApp } = await import("../connection/look-up.ts");
  try {
    const { database, token } = parseLookUp(await text(cli.io.stdin));
    cli.jsonLine(await lookUpForApp({ url: database, app, token }, cli.io.env));
  } catch (error) {
    if (error instanceof SkeinError) cli.jsonLine({ error: toProblem(error) });
    throw error;
  }
}

function parseLookUp(input: string): { readonly database: string; readonly token?: string } {
  try {
    // The cast is safe, because the library wrote this input.
    const parsed = JSON.parse(input) as ReturnType<typeof parseLookUp>;
    if (isPostgresUrl(parsed.database)) return parsed;
  } catch {
    // The parser's error would quote the password.
  }
  throw new SkeinError("invalid", "The option `database` is not a PostgreSQL URL.", {
    hint: "Use the form postgres://user:password@host:5432/database.",
  });
}

/** Detects an incomplete installation, so that the failed start is not blamed on the data directory. */
async function incompleteInstall(cause: SkeinError): Promise<SkeinError | undefined> {
  const { missingPart, ownRoot } = await import("../../master/installation.ts");
  const missing = cause.code === "data_unusable" && missingPart();
  if (!missing) return undefined;
  const message = `The installation in ${ownRoot()} lacks ${missing}. ${cause.message}`;
  return new SkeinError("invalid", message, { hint: "Reinstall the package skein.", cause });
}

export function defineMasterStop(stop: Command, cli: Cli): void {
  described(stop, "Stop the master that an application has started in the background.", [
    "skein master stop",
    "skein master stop --data .skein",
  ]);
  jsonOption(stop).option("--data <dir>", "data directory (SKEIN_DATA; default: the project's)");
  showOptions(stop).action(async (flags: LocalFlags) => {
    const dataDir = await folderOf(flags, cli);
    const apps = await stopIn(dataDir, cli);
    if (flags.json)
      return cli.json({ data: dataDir, stopped: apps !== undefined, apps: apps ?? [] });
    const shownPath = homePath(dataDir, cli.io.env["HOME"]);
    if (apps === undefined) return cli.say(`No master is running in ${shownPath}.`);
    const { ok, warn } = cli.err.symbols;
    cli.say(`${ok} The master in ${shownPath} has stopped. Its jobs are kept.`);
    if (apps.length === 0) return;
    cli.say(`${warn} A running application starts it again. Stop ${listed(apps, 3)} first.`);
  });
}

/** Returns the apps that were connected, or undefined if no master ran. */
async function stopIn(dataDir: string, cli: Cli): Promise<readonly string[] | undefined> {
  const { lockLauncher, runningLaunched, stopLaunched } = await import("../launcher/launched.ts");
  const { holdersIn } = await import("../connection/local-masters.ts");
  using _lock = existsSync(launcherDir(dataDir)) ? await lockLauncher(dataDir) : undefined;
  const launched = runningLaunched(dataDir);
  if (launched) {
    const apps = await connectedApps(dataDir, cli).catch(() => []); // A master that hangs is stopped too.
    await stopLaunched(launched);
    return apps;
  }
  const [other] = holdersIn(dataDir);
  if (!other) return undefined;
  const message = `The master in ${dataDir} (${other.by}) was not started by an application here.`;
  throw new SkeinError("conflict", message, {
    hint: "Stop it where it runs: with Ctrl-C, through its service manager, or in its container.",
  });
}

/** Stops the launched master for a move. No application can start another until the result is disposed. */
export async function stopUnusedMaster(dataDir: string, cli: Cli): Promise<Disposable | undefined> {
  const { launchedId, runningLaunched } = await import("../launcher/launched.ts");
  const unlessTooOld = (error: unknown) => {
    // A hung master is stopped too. But a master that is too old to support this request may well be in use.
    if (error instanceof SkeinError && error.code === "not_yet") throw error;
    return [];
  };
  const apps = runningLaunched(dataDir)
    ? await connectedApps(dataDir, cli).catch(unlessTooOld)
    : [];
  if (apps.length === 0)
    return takeOver(dataDir, launchedId, () => cli.progress("stopping the master"));
  throw new SkeinError(
    "conflict",
    `${dataDir} is in use by ${listed(apps, 3)}. Nothing was changed.`,
    {
      hint: "Stop the application, so that its running jobs can finish, and run this command again.",
    },
  );
}

async function connectedApps(data: string, cli: Cli): Promise<readonly string[]> {
  const client = await cli.client({ data });
  const once = { retryMs: 0, signal: AbortSignal.timeout(askMs) };
  const { items } = await client.workers({ limit: 1_000 }, once);
  const names = items.flatMap(({ places, connected, app }) =>
    places && connected && app ? app.name : [],
  );
  return [...new Set(names)];
}

async function folderOf(flags: LocalFlags, cli: Cli): Promise<string> {
  const data = (await cli.selectCluster(flags)).data ?? cli.io.env["SKEIN_DATA"];
  if (data) return resolve(data);
  throw usageError(
    "No application's data directory was found.",
    "Specify it with --data, or run this command in the application's project, without SKEIN_URL and SKEIN_TOKEN.",
  );
}

/**
 * Lets a master in the foreground replace the launched one. The application would start another immediately, so the
 * launcher's lock is held until the result is disposed.
 */
export async function takeOver(
  dataDir: string,
  id: string,
  onStop: () => void,
): Promise<Disposable | undefined> {
  if (!existsSync(launcherDir(dataDir))) return undefined;
  const { launchedId, lockLauncher, runningLaunched, stopLaunched } =
    await import("../launcher/launched.ts");
  if (id !== launchedId) return undefined;
  const lock = await lockLauncher(dataDir);
  const launched = runningLaunched(dataDir);
  if (launched) {
    onStop();
    await stopLaunched(launched);
  }
  return lock;
}
