// skein master: runs a master in this process. The subcommands are in masters.ts and master-local.ts.

import { Option, type Command } from "commander";
import { processMemory } from "../../lib/capacity.ts";
import { scalingTimes } from "../../autoscaler/times.ts";
import { readJoinedMaster } from "../../locations/joined-master.ts";
import { startExport } from "../../lib/tracing.ts";
import type { Log } from "../../lib/log.ts";
import type { MasterOptions as StartOptions } from "../../master/master.ts";
import type { RunningMaster } from "../../master/running-master.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { featureLevelOf, featureLevelOption, type LevelFlag } from "../daemon/level-flag.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { parseAppTokens } from "../daemon/app-tokens.ts";
import {
  drained,
  logsAsText,
  logOptions,
  makeLog,
  ownedOption,
  listenForShutdown,
} from "../daemon/daemon.ts";
import type { LogFlags } from "../daemon/daemon.ts";
import {
  databaseOptions,
  impliedByDatabase,
  usualPort,
  type DatabaseFlags,
} from "../daemon/database-flags.ts";
import { hasV8, limitYoungGeneration } from "../daemon/footprint.ts";
import { proxyOption, proxyPortOf, type ProxyFlag } from "../daemon/proxy-flag.ts";
import { spaceBytes, spaceOptions, type SpaceFlags } from "../daemon/space-flags.ts";
import { listenOptions, shutOutText, type ListenFlags } from "../daemon/listen-flags.ts";
import { checkDefaultFolder } from "../daemon/default-folder.ts";
import { defaultMasterId, isOnPostgres } from "../daemon/master-id.ts";
import { storeOptions, storeSettings, type StoreFlags } from "../daemon/store-flags.ts";
import {
  givenClusterName,
  givenDatabaseFile,
  givenJournal,
  givenJournalFile,
  sharedToken,
  withListenVariables,
} from "../daemon/variables.ts";
import {
  collected,
  described,
  jsonOption,
  showOptions,
  wholeNumber,
} from "../invocation/options.ts";
import { homePath } from "../text/render.ts";
import { mastersInProject } from "../connection/project.ts";
import { isPostgresUrl } from "../../locations/journal-url.ts";
import { readJournalUrl } from "../../locations/journal-file.ts";
import { isTemporaryDisk } from "../daemon/temporary-disk.ts";
import { usageError } from "../text/errors.ts";
import { defineMasterStop, runEnsure, takeOver } from "./master-local.ts";
import { defineMasterList, defineStepDown } from "./masters.ts";
import { defaultDataDir } from "../../sdk/locate.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { givenKey } from "../connection/given-key.ts";

export interface MasterOptions
  extends DatabaseFlags, LevelFlag, LogFlags, ListenFlags, ProxyFlag, SpaceFlags, StoreFlags {
  readonly data?: string;
  readonly host?: string;
  readonly port?: number;
  readonly nextPort?: boolean;
  readonly probePort?: number | undefined;
  readonly tellUnfinished?: boolean;
  readonly newKey?: boolean;
  readonly id?: string;
  readonly journal?: string | undefined;
  readonly join?: readonly string[];
  readonly allowHost?: readonly string[];
  readonly strictQueues?: boolean;
  readonly json?: boolean;
  readonly exitWithStdin?: boolean;
  readonly ensure?: boolean;
  readonly app?: string;
  readonly launched?: boolean;
  readonly owner?: number;
}

export function defineMaster(master: Command, cli: Cli): void {
  described(master, "Run a master, which stores the cluster's state and serves the API.", [
    "skein master",
    "skein master --database                 in production, on DATABASE_URL",
    "skein master --data /var/lib/skein --log-format json",
    "skein master --id m2 --port 7422        a second master on this machine",
    "skein master --listen                   let other machines join",
    "skein master --ensure --data .skein     find or start one in the background",
    "skein master list",
    "skein master step-down --wait",
  ]);
  masterOptions(master);
  defineMasterList(master.command("list"), cli);
  defineStepDown(master.command("step-down"), cli);
  defineMasterStop(master.command("stop"), cli);
  showOptions(master).action((options: MasterOptions) => {
    if (options.ensure) return runEnsure(master, cli);
    if (options.app !== undefined)
      throw usageError("--app needs --ensure.", "To load an app, run `skein up --app FILE`.");
    const typed = <Name extends "host" | "port">(name: Name) =>
      master.getOptionValueSource(name) === "cli" ? options[name] : undefined;
    const implied = impliedByDatabase(
      { ...options, host: typed("host"), port: typed("port") },
      cli.io.env,
    );
    if (implied) return runOnDatabase({ ...options, ...implied }, cli);
    return runMaster(mastersInProject(options, cli.io.env), cli);
  });
}

function masterOptions(master: Command): void {
  databaseOptions(master);
  ownedOption(
    logOptions(
      spaceOptions(listenOptions(jsonOption(master, "when ready, print one line of JSON")))
        .option("--data <dir>", "data directory: journal, token, archive (SKEIN_DATA)")
        .option(
          "--journal <url>",
          "PostgreSQL or etcd, shared by all masters (SKEIN_JOURNAL; default: SQLite)",
        )
        .option(
          "--host <address>",
          "loopback address to listen on; any other address implies --listen",
          "127.0.0.1",
        )
        .option(
          "--port <port>",
          "port to listen on; 0 picks a free one",
          wholeNumber(0, 65_535),
          usualPort,
        )
        .addOption(proxyOption())
        // For the additional masters of `skein up --listen`.
        .addOption(new Option("--next-port", "use the next free port if it is taken").hideHelp())
        // For `skein up --remove-data`. A signal may stop its masters before it can query them for unfinished jobs.
        .addOption(
          new Option("--tell-unfinished", "on exit, report how much work is left").hideHelp(),
        )
        .option("--id <name>", "master id (default: m1, or from the host name with --journal)")
        .option(
          "--join <urls>",
          "addresses of other masters to copy data from; may be repeated",
          collected,
        )
        .option("--allow-host <name>", "a Host header to accept; may be repeated", collected)
        .option(
          "--new-key",
          "after a leak: replace the cluster's key and token, and revoke all tokens",
        )
        .addOption(featureLevelOption())
        .option("--strict-queues", "reject jobs for queues that do not exist")
        .option("--ensure", "find the directory's master or start it in the background, and exit")
        .option("--app <name>", "with --ensure: also print a token for this app")
        // For the launcher.
        .addOption(new Option("--launched", "exit when unused").hideHelp())
        .addOption(
          new Option("--owner <pid>", "exit with this test").argParser(wholeNumber(1)).hideHelp(),
        ),
    ),
  );
  storeOptions(master);
}

async function runOnDatabase(options: MasterOptions & { readonly journal: string }, cli: Cli) {
  const { explainCacheError, openCacheFolder } = await import("../daemon/cache-folder.ts");
  const given = options.data ?? (cli.io.env["SKEIN_DATA"] || undefined);
  if (given !== undefined) await checkUsableAsCache(given, options.journal);
  using folder = openCacheFolder(given, options.journal);
  await runMaster({ ...options, data: folder.data, id: options.id ?? folder.id }, cli).catch(
    (error: unknown) => {
      throw explainCacheError(given, error);
    },
  );
}

/** Startup checks this too, but only after it has stopped the master of an application that uses the directory. */
async function checkUsableAsCache(dataDir: string, journalUrl: string): Promise<void> {
  const { checkNoJournalIn } = await import("../../master/storage/disk/journal-url.ts");
  try {
    checkNoJournalIn(dataDir);
  } catch (error) {
    throw haltError(error, { dataDir, journalUrl, isCache: true });
  }
}

/** Runs a master until it is told to stop. `onReady` replaces the line that says that it is ready. */
async function runMaster(
  given: MasterOptions,
  cli: Cli,
  onReady?: (master: RunningMaster) => void,
): Promise<void> {
  // Any file that a master writes may contain inputs or secrets, wherever the journal is stored.
  process.umask(0o077);
  const dataDir = given.data ?? defaultDataDir(cli.io.env);
  const options = completed(given, dataDir, cli.io.env);
  checkDefaultFolder(options, cli.io.env);
  const log = makeLog(options, cli);
  // Imported lazily to keep --help fast.
  const { startStoreThreads } = await import("../../master/early-threads.ts");
  await using spareThreads = startStoreThreads();
  const { collectNear, collectSmallHeap } = await import("../../lib/garbage.ts");
  const settings = {
    ...settingsOf(options),
    journalUrlFile: given.database
      ? givenDatabaseFile(given.database, cli.io.env)
      : givenJournalFile(given.journal, cli.io.env),
    proxyPort: proxyPortOf(options, cli.io.env),
    ...(await storeSettings({ ...readJoinedMaster(dataDir)?.flags, ...options }, cli.io.env)),
    ...spaceBytes(options, cli.io.env),
    featureLevel: featureLevelOf(options, cli.io.env),
    clusterName: givenClusterName(cli.io.env),
    hasTemporaryDisk: isTemporaryDisk(dataDir, cli.io.env, {
      isCache: given.database !== undefined,
    }),
    ...testSettings(cli.io.env),
  };
  using _limit = collectNear(processMemory(settings.memoryBytes).bytes);
  await using _tracing = startExport("skein-master", log);
  // Listen for signals before reporting "ready", because one may follow immediately.
  using shutdown = listenForShutdown(cli, options.exitWithStdin ?? false, {
    onPlatform: options.database !== undefined,
  });
  // A second signal exits without cleanup. The journal is safe at any moment.
  void shutdown.insisted.then(() => process.exit(exitCodes.interrupted));
  const { asked } = shutdown;
  using lifetime = options.launched
    ? await lifetimeOf({ ...options, dataDir }, cli, log, asked)
    : undefined;
  const onFolderDeleted = lifetime && (() => lifetime.abandonFolder());
  const { ownCode } = await import("../../master/installation.ts");
  const code = ownCode(lifetime?.installation);
  const all = { dataDir, ...secretsIn(cli.io.env), log, onFolderDeleted, code, ...settings };
  using _young = limitYoungGeneration({ execArgv: process.execArgv, env: cli.io.env });
  await using master = await start(all, options.launched ?? false, asked);
  if (!master) return;
  await spareThreads[Symbol.asyncDispose]();
  using _small = hasV8 ? collectSmallHeap() : undefined;
  if (onReady) onReady(master);
  else reportReady(master, { ...options, dataDir }, cli);
  if (options.database) logNextSteps(options, cli.io.env, log);
  // `skein up` owns its masters, and gives this warning itself.
  if (master.shutOut.length > 0 && !options.exitWithStdin)
    log.warn(shutOutText(master.shutOut, "master"));
  if (options.newKey)
    log.warn("the cluster has a new key, and all earlier tokens are revoked", afterNewKey);
  const over = lifetime?.over(master) ?? asked;
  const reason = await Promise.race([master.closed, over.then(() => undefined)]);
  if (options.tellUnfinished) cli.jsonLine({ unfinished: master.unfinished() });
  if (reason !== undefined) {
    if (logsAsText(options, cli)) cli.say(`${cli.err.red("error:")} the master stopped: ${reason}`);
    cli.exitCode = exitCodes.internal;
    return;
  }
  await master.stop();
}

async function lifetimeOf(
  { dataDir, owner }: MasterOptions & { readonly dataDir: string },
  { io }: Cli,
  log: Log,
  asked: Promise<unknown>,
) {
  const { Lifetime } = await import("../launcher/lifetime.ts");
  // The launcher closes stdin when it has recorded this process.
  await drained(io.stdin);
  return new Lifetime({ dataDir, owner, log, asked, onInterrupt: (on) => io.onInterrupt(on) });
}

/** Returns undefined if the master is told to stop before it is ready. */
async function start(
  options: StartOptions & { readonly id: string },
  isLaunched: boolean,
  asked: Promise<unknown>,
): Promise<RunningMaster | undefined> {
  const { dataDir, id, log } = options;
  const { startMaster } = await import("../../master/master.ts");
  const onStop = () => log.warn("replacing the master that the application has started");
  using _launcher = isLaunched ? undefined : await takeOver(dataDir, id, onStop);
  // Startup waits indefinitely for the journal's engine, so a signal must be able to abort it.
  const giveUp = new AbortController();
  let isStarting = true;
  void asked.then(() => {
    if (isStarting) giveUp.abort();
  });
  const { signal } = giveUp;
  const master = await startMaster({ ...options, signal }).catch((error: unknown) => {
    if (error === signal.reason) return undefined;
    throw haltError(error, options);
  });
  isStarting = false;
  return master;
}

function reportReady(
  { url, address, shutOut }: RunningMaster,
  options: MasterOptions & { readonly dataDir: string },
  cli: Cli,
): void {
  if (options.json) {
    const warned = shutOut.length > 0 && { shutOut };
    cli.jsonLine({ ready: true, id: options.id, url, address, pid: process.pid, ...warned });
  } else if (logsAsText(options, cli)) {
    const shownPath = homePath(options.dataDir, cli.io.env["HOME"]);
    cli.say(`${cli.err.symbols.ok} master ready  ${address ?? url}   (data: ${shownPath})`);
  }
}

/** These lines end up in a platform's logs, so they name variables and never their values. */
function logNextSteps({ publicUrl }: MasterOptions, env: Cli["io"]["env"], log: Log): void {
  if (secretVariable(env, "SKEIN_TOKEN") !== undefined) {
    return log.info("this master's token comes from SKEIN_TOKEN, not from the database", {
      ...(publicUrl && { publicUrl }),
      app: "createWorker({ app, url, token }), with an app's token",
      dashboard: "npx skein ui --database, with the same SKEIN_TOKEN",
    });
  }
  log.info("applications and commands find this master through the database", {
    ...(publicUrl && { publicUrl }),
    app: "createWorker({ app, database: process.env.DATABASE_URL })",
    dashboard: "npx skein ui --database",
  });
}

const afterNewKey = {
  todo: "Issue new invitations, and omit --new-key on the next start.",
};

function completed(given: MasterOptions, dataDir: string, env: Cli["io"]["env"]) {
  const journal = given.database ? given.journal : givenJournal(given.journal, env);
  if (given.databaseMax !== undefined && !isPostgresUrl(journal ?? readJournalUrl(dataDir) ?? ""))
    throw usageError(
      "--database-max requires a journal in PostgreSQL.",
      "Omit it, or add --database.",
    );
  // A master that has joined keeps its name, and the other machines must always be able to reach it.
  const joined = readJoinedMaster(dataDir);
  const id = given.id ?? joined?.id ?? defaultMasterId(dataDir, journal);
  return {
    ...(joined && { listen: true as const }),
    ...withListenVariables(given, env),
    journal,
    id,
  };
}

function secretsIn(env: Cli["io"]["env"]) {
  const ofDaemons = (["worker", "gateway"] as const).flatMap((role) => {
    const token = sharedToken(role, env);
    return token === undefined ? [] : { role, token };
  });
  const sharedTokens = [...ofDaemons, ...parseAppTokens(secretVariable(env, "SKEIN_APP_TOKENS"))];
  return { token: secretVariable(env, "SKEIN_TOKEN"), key: givenKey(env), sharedTokens };
}

function settingsOf(options: MasterOptions & { readonly id: string }) {
  const { host, port, journal: journalUrl, allowHost: allowHosts, strictQueues } = options;
  const { id } = options;
  const { listen, nextPort, newKey, cert: certFile, key: keyFile } = options;
  const advertise = options.advertise?.split(",")[0]?.trim() || undefined;
  const endpoint = { listen, host, port, nextPort, advertise, certFile, keyFile };
  const join = options.join?.flatMap((list) => list.match(/[^\s,]+/g) ?? []);
  return {
    ...endpoint,
    ...(options.database && { isCache: true, loopbackIfOffline: true }),
    publicUrl: options.publicUrl,
    probePort: options.probePort,
    newKey,
    id,
    journalUrl,
    join,
    allowHosts,
    strictQueues,
  };
}

/** Environment variables that speed up tests. They are not supported settings. */
function testSettings(env: Cli["io"]["env"]) {
  const number = (name: string) => (env[name] ? Number(env[name]) : undefined);
  const batches = number("SKEIN_SNAPSHOT_BATCHES");
  return {
    scalingTimes: scalingTimes(env["SKEIN_SCALING_TIMES"]),
    lostAfterMs: number("SKEIN_LOST_AFTER_MS"),
    ...(batches === undefined ? {} : { snapshotEvery: { batches } }),
  };
}

/** Reports an unusable journal as a data error, not a bug. The halt's message already explains the fix. */
function haltError(
  error: unknown,
  { dataDir, journalUrl, isCache }: Omit<StartOptions, "log">,
): unknown {
  if (!isHalt(error)) return error;
  // A wrong URL or password does not mean that the data on disk is unusable.
  if (isOnPostgres(dataDir, journalUrl) && error.kind === "preflight") {
    const { what, why, todo } = error.reason;
    const source = isCache
      ? "The URL comes from --database or DATABASE_URL."
      : "The URL comes from --journal, SKEIN_JOURNAL or the `journal` file in the data directory.";
    return new SkeinError("usage", `${what}: ${why}.`, {
      hint: `${todo}. ${source}`,
      cause: error,
    });
  }
  return new SkeinError("data_unusable", error.message, { cause: error });
}

/** What the CLI reads of a `JournalHalt`, whose layer it may not import. */
interface Halt extends Error {
  readonly kind: string;
  readonly reason: Readonly<Record<"what" | "why" | "todo", string>>;
}

function isHalt(error: unknown): error is Halt {
  return error instanceof Error && error.name === "JournalHalt";
}
