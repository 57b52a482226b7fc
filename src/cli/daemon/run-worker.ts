// Runs a worker in this process until it exits. `skein worker` and `skein join` share it and its options.

import { join } from "node:path";
import type { Command } from "commander";
import { systemClock } from "../../lib/clock.ts";
import { openConservativeClock } from "../../lib/conservative-clock.ts";
import { makePrivateDir } from "../../lib/files/private-files.ts";
import type { Log } from "../../lib/log.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { canExport } from "../../lib/tracing.ts";
import { version } from "../../lib/version.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { visibleMessage } from "../../text/visible-text.ts";
import { defaultDataDir } from "../../sdk/locate.ts";
import type { RunningWorker, WorkerExit } from "../../worker/incarnations.ts";
import type { WorkerOptions } from "../../worker/options.ts";
import { parkedText, type ParkedNotice } from "../../worker/parked-notices.ts";
import { passEnvName } from "../../worker/slots/common/kept-environment.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { appOf, appOptions, type AppFlags } from "./app-flags.ts";
import { appOutput, appRelay } from "./app-output.ts";
import { listenForShutdown, logOptions, logsAsText, makeLog, ownedOption } from "./daemon.ts";
import type { LogFlags } from "./daemon.ts";
import { deviceOption, devicesOf, type DeviceFlag } from "./device-flag.ts";
import { graceMsOf, withGrace } from "./grace-flag.ts";
import { lifetimeOf, lifetimeOptions, type LifetimeFlags } from "./lifetime-flags.ts";
import { dataLimitsOf, limitOptions, type LimitFlags } from "./limit-flags.ts";
import { amountsOf, offerOptions, type OfferFlags } from "./offer-flags.ts";
import { prepareOf, prepareOptions, type PrepareFlags } from "./prepare-flags.ts";
import { sandboxOf, sandboxOptions, type SandboxFlags } from "./sandbox-flag.ts";
import { takesOf, takesOptions, type TakesFlags } from "./takes-flags.ts";
import { isTemporaryDisk } from "./temporary-disk.ts";
import { watchTokenFile } from "./token-file.ts";
import { WorkerLifetime } from "./worker-lifetime.ts";
import { idOfHost, offer } from "./worker-offer.ts";

export interface WorkerFlags
  extends
    LogFlags,
    SandboxFlags,
    LimitFlags,
    AppFlags,
    TakesFlags,
    PrepareFlags,
    DeviceFlag,
    OfferFlags,
    LifetimeFlags {
  readonly data?: string | undefined;
  readonly json?: boolean | undefined;
  readonly pool: string;
  readonly port?: number | undefined;
  readonly listen?: string | true | undefined;
  readonly advertise?: string | undefined;
  readonly healthPort?: number | undefined;
  readonly exitWithStdin?: boolean;
  readonly relayOutput?: boolean;
  readonly leaveBlobs?: boolean;
}

/** The cluster that the worker works for. */
export interface WorkerCluster {
  readonly masters: readonly string[];
  readonly token: string;
  /** The file that `token` was read from. */
  readonly tokenFile?: string | undefined;
  readonly dialer?: Dialer;
  /** Called once, when a leader has first registered the worker. It replaces the usual line of text. */
  readonly onConnected?: (worker: { id: string; url: string; offer: string }) => void;
  /** Called with the addresses that the masters announce, at first and whenever they change. */
  readonly onMasters?: (masters: readonly string[]) => void;
}

/** Adds the options of `WorkerFlags`, except --data, --json and those of the port. */
export function workerOptions(command: Command): Command {
  appOptions(prepareOptions(takesOptions(deviceOption(command))));
  command.option("--watch", "reload the app when its files change");
  offerOptions(limitOptions(sandboxOptions(command))).option(
    "--grace <time>",
    "how long tasks may keep running after SIGTERM or a reload (SKEIN_GRACE, default: 10s)",
  );
  return ownedOption(logOptions(lifetimeOptions(command)));
}

const tokenReplaced = { code: exitCodes.failed, reason: "its token was replaced" };

/** Resolves when the worker has exited, and sets the exit code. */
export async function runWorker(
  given: WorkerFlags,
  cli: Cli,
  cluster: WorkerCluster,
): Promise<void> {
  const options = withGrace(given, cli.io.env);
  const id = options.id ?? idOfHost();
  const startedAt = systemClock.now();
  const limits = { ...lifetimeOf(options, cli.io.env), graceMs: graceMsOf(options), startedAt };
  const { token } = cluster;
  let { masters } = cluster;
  const root = options.data ?? defaultDataDir(cli.io.env);
  // Imported lazily to keep `worker list` fast.
  const { startWorker } = await import("../../worker/worker.ts");
  const { deliverLeftBehind } = await import("../../worker/left-behind.ts");
  const log = makeLog(options, cli);
  // Other users must not be able to replace the worker's folder.
  makePrivateDir(join(root, "workers"));
  // Slots read this list from their environment.
  if (options.passEnv) process.env[passEnvName] = options.passEnv.join(",");
  // Slots export the traces but cannot report a missing exporter, so check here.
  canExport(log);
  const workersDir = join(root, "workers");
  const dialer =
    cluster.dialer ?? new Dialer(parseToken(token) ?? { certificateFile: join(root, "tls.pem") });
  const hostname = cli.io.env["SKEIN_HOSTNAME"] || undefined;
  const common = { masters, token, dialer, version, hostname, pool: options.pool, log };
  const start = (other: string, dataDir: string) =>
    startWorker({ id: other, dataDir, labels: {}, ...common });
  let isReady = false;
  using _health = await openHealthPort(options, () => isReady);
  await using retentionClock = await openConservativeClock(join(workersDir, ".clock"));
  await deliverLeftBehind({
    workersDir,
    own: id,
    log,
    retentionClock,
    start: parseToken(token) ? undefined : start,
  });
  const { promise: connected, resolve: connect } = Promise.withResolvers<string>();
  const worker = await startWorker({
    id,
    dataDir: join(workersDir, id),
    ...settingsOf(options, cli, log),
    toolsPath: cli.io.env["PATH"],
    ownsProcess: true,
    hasTemporaryDisk: isTemporaryDisk(workersDir, cli.io.env),
    onConnected: connect,
    onMasters: (urls) => {
      masters = [...new Set([...cluster.masters, ...urls])];
      cluster.onMasters?.(urls);
    },
    retentionClock,
    ...common,
  });
  // The worker stays ready while the masters are unreachable. Otherwise a platform would evict all workers with their
  // blobs.
  void connected.then(() => (isReady = true));
  announce(worker, connected, { options, cli, log, cluster });
  using tokenWatch = watchTokenFile({ ...common, file: cluster.tokenFile }, () => worker.stop());
  const requestDrain = drainRequester(worker, () => ({ masters, token, dialer }));
  using lifetime = new WorkerLifetime({ ...limits, clock: systemClock, log, worker, requestDrain });
  const failure = () => (tokenWatch.hasStopped ? tokenReplaced : lifetime.failure(isReady));
  await runUntilClosed(worker, { options, cli, lifetime, failure });
}

function announce(
  worker: RunningWorker,
  connected: Promise<string>,
  {
    options,
    cli,
    log,
    cluster,
  }: { options: WorkerFlags; cli: Cli; log: Log; cluster: WorkerCluster },
): void {
  const { id, amounts, app } = worker.info;
  const { onConnected } = cluster;
  const isText = logsAsText(options, cli);
  if (options.json) cli.jsonLine({ ready: true, id, pid: process.pid, amounts, app });
  else if (!isText) log.info("worker started; waiting for a leader", { id });
  void connected.then((url) => {
    const offered = offer(amounts, app);
    if (!isText) log.info("worker ready", { id, amounts, ...(app && { app }) });
    else if (!onConnected && !options.json)
      cli.say(`${cli.err.symbols.ok} worker ${id}   ${offered}`);
    onConnected?.({ id, url, offer: offered });
  });
}

function drainRequester(
  worker: RunningWorker,
  current: () => { masters: readonly string[]; token: string; dialer: Dialer },
) {
  return async (deadlineMs: number, reason: string, signal: AbortSignal) => {
    const { createClient } = await import("../../client/client.ts");
    const { masters, token, dialer } = current();
    const client = createClient({ masters, token, transport: httpTransportBy(dialer) });
    const { id, incarnation } = worker.info;
    // Only a shared token needs the incarnation.
    const { shared } = await client.whoami({ signal });
    const body = { deadlineMs, exit: true, reason, ...(shared && { incarnation }) };
    return client.drainWorker(id, body, { signal });
  };
}

async function runUntilClosed(
  worker: RunningWorker,
  {
    options,
    cli,
    lifetime,
    failure,
  }: {
    options: WorkerFlags;
    cli: Cli;
    lifetime: WorkerLifetime;
    failure: () => WorkerExit | undefined;
  },
): Promise<void> {
  using shutdown = listenForShutdown(cli, options.exitWithStdin ?? false);
  void shutdown.asked.then(async (by) => {
    if (by === "owner") worker.stop();
    else if (options.leaveBlobs) worker.drain(graceMsOf(options), undefined, { leavesBlobs: true });
    else await lifetime.shutDown();
  });
  void shutdown.insisted.then(() => worker.stop());
  let wasTold = false;
  void shutdown.asked.then(() => (wasTold = true));
  const exit = await worker.closed;
  const failed = failure();
  const { code, reason } = failed ?? exit;
  cli.exitCode = code;
  // The worker was drained or has reached its limit, so `skein up` must not restart it.
  const hasLeft = exit.code === 0 && !wasTold && failed !== tokenReplaced;
  if (options.exitWithStdin && hasLeft) cli.jsonLine({ left: true });
  if (code !== 0 && logsAsText(options, cli))
    cli.say(`${cli.err.red("error:")} the worker stopped: ${reason}`);
  else if (failed) makeLog(options, cli).error("the worker stopped", { reason });
}

async function openHealthPort({ healthPort: port, listen }: WorkerFlags, isReady: () => boolean) {
  if (port === undefined) return undefined;
  const { serveHealth } = await import("./health-port.ts");
  return serveHealth({ host: listen === true ? undefined : listen, port }, isReady);
}

function settingsOf(options: WorkerFlags, cli: Cli, log: Log) {
  const app = appOf(options);
  const { json, relayOutput } = options;
  const relay = relayOutput ? appRelay(cli, log.warn) : undefined;
  // A remedy has lines of code, which the fields of a log would make unreadable.
  const sayParked = (notice: ParkedNotice) =>
    cli.say(`${cli.err.symbols.fail} ${visibleMessage(parkedText(notice))}`);
  return {
    amounts: amountsOf(options),
    devices: devicesOf(options, cli.io.env),
    labels: options.label ?? {},
    sandbox: sandboxOf(options, cli.io.env),
    app: app && { ...app, onOutput: relay?.onOutput ?? appOutput(cli, { json, warn: log.warn }) },
    onAppFailure: relay?.onFailure,
    onParked: logsAsText(options, cli) ? sayParked : undefined,
    // `skein up` shows only warnings of its workers' logs.
    onReload: (loaded) =>
      logsAsText(options, cli)
        ? cli.say(`${cli.err.symbols.ok} reloaded the app ${loaded.name} ${loaded.version}`)
        : log.info("app reloaded", { app: loaded }),
    port: options.port,
    listenHost: options.listen === true ? undefined : options.listen,
    advertise: options.advertise,
    ...dataLimitsOf(options),
    ...prepareOf(options),
    slotsMax: options.slotsMax,
    takes: takesOf(options),
  } satisfies Partial<WorkerOptions>;
}

/** Throws what a worker with these options would throw at its start, without starting one. */
export async function checkWorkerFlags(options: WorkerFlags, cli: Cli): Promise<void> {
  const { checkOffer } = await import("../../worker/options.ts");
  const { id = idOfHost(), pool, label: labels = {} } = options;
  const sandbox = sandboxOf(options, cli.io.env);
  dataLimitsOf(options);
  takesOf(options);
  lifetimeOf(options);
  prepareOf(options);
  graceMsOf(withGrace(options, cli.io.env));
  const [amounts, devices] = [amountsOf(options), devicesOf(options, cli.io.env)];
  checkOffer({ id, pool, labels, amounts, devices, sandbox, app: appOf(options) });
}

/** A master takes other forms of --advertise, so call this only where the option is a worker's. */
export async function checkWorkerAddress({ advertise }: WorkerFlags): Promise<void> {
  (await import("../../worker/options.ts")).checkAdvertise(advertise);
}
