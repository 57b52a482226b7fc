// The lifecycle of a master, from startup to shutdown. Read this first.
//
// 1. Open the data directory, the journal and this master's own files (wiring/stores.ts).
// 2. Load the state, create the parts and connect them (wiring/wiring.ts).
// 3. Check that no other process runs as this master and none is too old, and take the cluster's key (masters/keying.ts).
// 4. Serve the API, the workers and the other masters on one port (api/serve.ts).
// 5. Follow the leader, or campaign if there is none. From here on, deciding/loop/loop.ts drives the master.
// 6. When told to stop, hand over leadership, and close everything in reverse order.
//
// Every resource that a step opens is registered with one `AsyncDisposableStack`, so a failed startup leaks nothing.

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { ScalingTimes } from "../autoscaler/times.ts";
import { databaseOf } from "../journal/postgres/database.ts";
import { delay } from "../lib/abort.ts";
import { processMemory } from "../lib/capacity.ts";
import { systemClock } from "../lib/clock.ts";
import { bytesUnpacked, roomIn } from "../core/footprint.ts";
import { checkLevelCap, levelsWith, lowestLevelCap } from "../core/masters/feature-level.ts";
import { regularWorkers } from "../core/on-worker.ts";
import type { State } from "../core/state.ts";
import { isPostgresUrl } from "../locations/journal-url.ts";
import { readJournalUrl } from "../locations/journal-file.ts";
import { ownProcess } from "../lib/own-process.ts";
import { loopbackNames, planListening, type ListenOptions } from "../lib/port/listen-options.ts";
import { version } from "../lib/version.ts";
import { SkeinError, withSkeinCode } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { jobCounts } from "./api/cluster/status.ts";
import { ExtraPorts } from "./api/extra-ports.ts";
import { whyUnready } from "./api/http/probes.ts";
import { openProbePort } from "./api/probe-port.ts";
import { serve } from "./api/serve.ts";
import { croner } from "./controllers/schedules/calendar.ts";
import { toError } from "./deciding/loop/propose.ts";
import {
  checkNobodyElse,
  watchFormerMasters,
  type DuplicateCheckOptions,
} from "./deciding/recovery/duplicate-check.ts";
import { onceEngineAnswers } from "./deciding/recovery/engine-wait.ts";
import { loadState } from "./deciding/recovery/load-state.ts";
import {
  checkAllStopped,
  replaceSecrets,
  takeKey,
  untilKeyIsNoted,
  workersNeedingTls,
} from "./masters/keying.ts";
import { handOver } from "./masters/leading/hand-over.ts";
import { checkNoneIsOlder } from "./masters/older-masters.ts";
import type { RunningMaster, Unfinished } from "./running-master.ts";
import {
  checkName,
  claimName,
  nameNeedsPostgres,
  type GivenName,
} from "./storage/disk/cluster-name.ts";
import { installSecrets, type GivenSecrets } from "./storage/disk/cluster-secrets.ts";
import type { DataDir } from "./storage/disk/data-dir.ts";
import { journalUrlOf } from "./storage/disk/journal-url.ts";
import { readKeyFiles } from "./storage/disk/key-files.ts";
import { keepKnownMasters, knownMasters } from "./storage/disk/known-masters.ts";
import { isReadOnly, OwnFolder, type OwnFolderOptions } from "./storage/disk/own-folder.ts";
import { EarlyTrims } from "./storage/disk/early-trims.ts";
import { EngineWarnings, UsageWatch, type LoadedParts } from "./storage/disk/usage-watch.ts";
import { freeBytesIn } from "./storage/free-space.ts";
import type { SpillOptions } from "./storage/spill/disk-spill.ts";
import { tryBucket } from "./wiring/blob-store.ts";
import { shareSizes } from "./wiring/checkpoint-wiring.ts";
import { publishAddresses } from "./wiring/database-wiring.ts";
import type { Master, Stores } from "./wiring/parts.ts";
import {
  completeCopy,
  defaultId,
  openFolder,
  openStores,
  othersNamed,
  type StoreOptions,
} from "./wiring/stores.ts";
import { startParts, superviseParts, wire } from "./wiring/wiring.ts";

export interface MasterOptions extends ListenOptions, StoreOptions, GivenSecrets, GivenName {
  /** A second port, with plain HTTP for a proxy that terminates TLS. */
  readonly proxyPort?: number | undefined;
  /** The https:// origin of a router that forwards to `proxyPort`, which makes that the public port. */
  readonly publicUrl?: string | undefined;
  /** A port that serves only the probes, in plain HTTP. */
  readonly probePort?: number | undefined;
  readonly allowHosts?: readonly string[] | undefined;
  readonly strictQueues?: boolean | undefined;
  /** The feature level does not rise above this while this master belongs to the cluster. */
  readonly featureLevel?: number | undefined;
  /** How long a worker may be silent before it is lost. */
  readonly lostAfterMs?: number | undefined;
  /** The memory that this master may use. The default is the limit of its container, or the memory of its machine. */
  readonly memoryBytes?: number | undefined;
  /** The data directory may disappear. On PostgreSQL, a copy of a blob in it is then not enough. */
  readonly hasTemporaryDisk?: boolean | undefined;
  readonly scalingTimes?: ScalingTimes | undefined;
  /** Called before the master recreates its deleted folder. */
  readonly onFolderDeleted?: (() => void) | undefined;
  readonly code?: Master["code"];
}

export async function startMaster(options: MasterOptions): Promise<RunningMaster> {
  const plan = await planListening(options, options.log).catch(withSkeinCode);
  const { hasTls } = plan;
  const isOnPostgres = isPostgresUrl(options.journalUrl ?? readJournalUrl(options.dataDir) ?? "");
  if (options.clusterName !== undefined && !isOnPostgres) throw nameNeedsPostgres();
  const isNew = options.newKey ?? false;
  if (isNew && options.key === undefined) await renewSecrets(options);
  await using opening = new AsyncDisposableStack();
  const extra = opening.use(
    new ExtraPorts(plan, options.proxyPort, options.log, options.publicUrl),
  );
  if (isOnPostgres) await extra.openEarly();
  const probes =
    options.probePort === undefined
      ? undefined
      : opening.use(await openProbePort(plan.host, options.probePort, options.log));

  // Steps 1 to 3: open, wire, and check.
  const loaded = await load(options, opening);
  const { master, dir, stopped } = loaded;
  const { journal, log, token } = master;
  takeKey(loaded, { hasTls, isNew, shared: options.sharedTokens ?? [] });
  await tryBucket(master);
  await onceEngineAnswers(() => shareSizes(master, dir.own, options), options);
  await completeCopy(options, master);
  if (hasTls && journal.engine === "etcd") {
    opening.defer(keepKnownMasters(dir.own, () => addressesOfOthers(master), log));
  }

  // Steps 4 and 5: serve, and campaign.
  const { url, unusedMs } = await serve(master, plan, extra, opening);
  const address = hasTls ? master.identity.addresses[0] : undefined;
  publishAddresses(master, opening);
  startParts(master);
  probes?.serve(master);
  publish(loaded, { url, hasTls, onDeleted: options.onFolderDeleted }, opening);
  watchFormer(options, loaded, opening);
  if (isNew) await untilKeyIsNoted(master, options.signal);
  if (master.presence) await untilReady(loaded, options.signal);
  log.info("master ready", { url, ...(address && { address }), journal: journal.journalId });

  // Step 6: stop.
  const closer = opening.move();
  const stop = async () => {
    stopped.say("shutdown was requested");
    await handOver(master);
    await closer[Symbol.asyncDispose]().catch((error: unknown) => {
      // Everything acknowledged is already durable in the journal, so a failed close is only a warning.
      log.warn("failed to close some files or connections", { error });
    });
  };
  const shutOut = hasTls ? [] : master.loop.peek(workersNeedingTls);
  const closed = stopped.reason;
  const unfinished = () => master.loop.peek(unfinishedIn);
  const stateBytes = () => master.loop.peek(bytesUnpacked);
  const use = {
    unfinished,
    unusedMs,
    stateBytes,
    hasHostedWorkers: () => hasHostedWorkers(master),
  };
  return { url, address, shutOut, token, closed, ...use, stop, [Symbol.asyncDispose]: stop };
}

/** A master that is alone leads within one lease. */
const electionMs = 60_000;
const pollMs = 20;

/** Runs `work` with a leader that opens no port, so that no job starts. The caller keeps other masters from starting. */
export async function leadUnserved<T>(
  options: MasterOptions,
  work: (master: Master) => Promise<T>,
): Promise<T> {
  await using opening = new AsyncDisposableStack();
  const { master, dir, stopped } = await loadFolder(options, opening);
  // This election must not raise the feature level beyond a cap that the cluster's own masters may set.
  const level = master.loop.peek((state) => Math.max(state.featureLevel, lowestLevelCap));
  const levels = [master.identity.levels[0], level];
  Object.assign(master.identity, { levels });
  await tryBucket(master);
  await shareSizes(master, dir.own, options);
  startParts(master);
  opening.defer(() => handOver(master));
  const hint = "Stop any other master of this cluster, and run the command again.";
  for (const endAt = performance.now() + electionMs; !master.loop.leads; await delay(pollMs)) {
    if (master.loop.halted) throw new SkeinError("data_unusable", await stopped.reason);
    if (performance.now() > endAt)
      throw new SkeinError("conflict", "This master was not elected.", { hint });
  }
  return await work(master);
}

/** A master that has loaded its state, but is not serving or campaigning yet. */
type Loaded = Awaited<ReturnType<typeof load>>;

async function load(options: MasterOptions, opening: AsyncDisposableStack) {
  const beforeRenewal = async (oldPin: string) => {
    await using resources = new AsyncDisposableStack();
    // Load the state, because only it lists the other masters. Do so without the new token, which must not be sent to
    // a master that still has the old key.
    await checkAllStopped(await loadFolder({ ...options, token: undefined }, resources), oldPin);
  };
  await onceEngineAnswers(() => installSecrets({ ...options, beforeRenewal }), options);
  return loadFolder(options, opening);
}

async function loadFolder(options: MasterOptions, opening: AsyncDisposableStack) {
  const dir = await openFolder(options, opening);
  // Reading the key files also repairs the certificate, which this master needs to authenticate the others.
  if (!options.newKey) readKeyFiles(options.dataDir);
  const stores = await openStores(options, dir, opening);
  const stopped = oneReason();
  const halt = (why: Error) => {
    const todo = "Repair and remount it (`dmesg` shows the cause), then start this master";
    const disk = isReadOnly(dir.own)
      ? `the disk containing ${dir.own} is read-only. ${todo}.`
      : undefined;
    options.log.error("master stopping", { error: why, ...(disk && { disk }) });
    stopped.say(disk ?? why.message);
  };
  const master = await createMaster(options, dir, stores, halt, opening);
  const tooLate = master.loop.peek((state) => checkLevelCap(state, master.identity.levels));
  if (tooLate) throw toError(tooLate);
  const database = databaseOf(master.journal);
  const check = async () => {
    const name = database && (await checkName(database, options));
    const others = await checkNobodyElse(elsewhere(options, dir, master), name);
    const tooOld = master.loop.peek((state) => checkNoneIsOlder(state, others));
    if (tooOld) throw toError(tooOld);
    // This comes last, so that a master that must not run here does not name the cluster.
    if (database) await claimName(database, options);
    return others;
  };
  const running = await onceEngineAnswers(check, options);
  if (master.ownDatabase) {
    const listed = master.loop.peek(({ masters }) => [...masters.values()]);
    master.unconfirmed = new Set(listed.map(({ incarnation }) => incarnation));
    for (const found of running) master.unconfirmed.delete(found.master.incarnation);
  }
  return { master, dir, halt, stopped, running };
}

async function createMaster(
  options: MasterOptions,
  dir: DataDir,
  stores: Stores,
  halt: (why: Error) => void,
  opening: AsyncDisposableStack,
): Promise<Master> {
  const { log } = options;
  const usage = watchUsage(options, stores, halt);
  opening.defer(() => usage.stop());
  const identity: Master["identity"] = {
    id: options.id ?? defaultId,
    incarnation: randomBytes(8).toString("hex"),
    addresses: [],
    levels: levelsWith(options.featureLevel),
    ...ownProcess(),
  };
  const master: Master = await wire({
    clock: systemClock,
    identity,
    token: dir.token,
    dialer: dir.dialer,
    journalUrl: journalUrlOf(dir, options.journalUrl),
    neighbors: dir.neighbors,
    others: () => othersNamed(options, dir),
    version,
    stores,
    usage,
    dir: dir.own,
    workersDir: join(dir.root, "workers"),
    settings: {
      strictQueues: options.strictQueues ?? false,
      publicUrl: options.publicUrl,
      clusterName: options.clusterName,
      allowedHosts: [...loopbackNames, ...(options.allowHosts ?? [])],
    },
    log,
    memoryBytes: options.memoryBytes,
    hasTemporaryDisk: options.hasTemporaryDisk,
    lostAfterMs: options.lostAfterMs,
    scalingTimes: options.scalingTimes,
    loadState() {
      const spill = liveSpill(options, dir);
      const snapshot = (indexMax: number) => stores.snapshots.load(indexMax, spill);
      const wanted = { ...stores, log, snapshot, spill, incarnation: identity.incarnation };
      return onceEngineAnswers(() => loadState(wanted), options);
    },
    halt: (why) => master.lostCommits.beforeHalt(why, () => halt(why)),
  });
  master.code = options.code;
  // A deploy may delete this master's files, and a package that fails to load inside a decision would halt it.
  croner();
  usage.onRoom(() => master.loop.poke());
  superviseParts(master, opening);
  usage.include(loadedParts(master, dir));
  await master.database?.room.watch();
  return master;
}

/** Part of the memory budget is for unpacked jobs, so that jobs that run soon after they arrive skip the disk. */
function liveSpill({ memoryBytes }: MasterOptions, { own }: DataDir): SpillOptions {
  return { dir: own, objectBytesMax: roomIn(processMemory(memoryBytes).bytes) / 8 };
}

function loadedParts({ database, loop, snapshots, log }: Master, dir: DataDir): LoadedParts {
  return {
    diskFree: () => freeBytesIn(dir.own),
    database: database?.room,
    earlyTrims: new EarlyTrims({ snapshots, leads: () => loop.leads, clock: systemClock, log }),
    stateBytes: () => loop.peek(({ bytes }) => bytes),
  };
}

function watchUsage({ log }: MasterOptions, stores: Stores, halt: (why: Error) => void) {
  const warnings = new EngineWarnings(stores.journal, log);
  return new UsageWatch(stores.journal, stores.archive, {
    onError: (error) => halt(error as Error),
    onPoll: () => warnings.logChanges(),
  });
}

/** The options of the duplicate check. Run it before serving the API, or this master would find itself. */
function elsewhere(options: MasterOptions, dir: DataDir, master: Master): DuplicateCheckOptions {
  const { journal, loop, tail, token, dialer, identity } = master;
  const others = [...othersNamed(options, dir), ...formerMasters(dir, master)];
  const own = { token, dialer, journalId: journal.journalId, identity };
  return { ...own, journal, loop, poll: () => tail.poll(), others };
}

function formerMasters(dir: DataDir, { journal }: Master): readonly string[] {
  return journal.engine === "sqlite" ? knownMasters(dir.own) : [];
}

function addressesOfOthers({ loop, identity }: Master): readonly string[] {
  const masters = loop.peek((state) => [...state.masters.values()]);
  return masters.flatMap(({ id, addresses }) => (id === identity.id ? [] : addresses));
}

/** Writes this master's addresses into its folder, and writes them again if somebody deletes the folder. */
function publish(
  { master, dir, halt }: Loaded,
  {
    url,
    hasTls,
    onDeleted,
  }: Pick<OwnFolderOptions, "onDeleted"> & { readonly url: string; readonly hasTls: boolean },
  opening: AsyncDisposableStack,
): void {
  const { archive, snapshots, log } = master;
  const write = () => {
    dir.publish(url);
    if (hasTls) dir.neighbors.publish(master.identity);
  };
  write();
  const folder = new OwnFolder({
    dir: dir.own,
    archive,
    snapshots,
    log,
    halt,
    onDeleted,
    publish: write,
  });
  master.folder = folder;
  opening.defer(() => folder.stop());
}

/**
 * Watches for the masters that were abandoned when the journal was moved off etcd. They may have been partitioned
 * rather than dead, and one of them may still be a leader. This master halts if it finds one serving.
 */
function watchFormer(
  options: MasterOptions,
  { master, dir, halt }: Loaded,
  opening: AsyncDisposableStack,
): void {
  const former = formerMasters(dir, master);
  if (former.length === 0) return;
  const watch = new AbortController();
  const { signal } = watch;
  const watched = watchFormerMasters(former, elsewhere(options, dir, master), { halt, signal });
  opening.defer(() => {
    watch.abort();
    return watched;
  });
}

const readyPollMs = 10;

/** Waits until /readyz passes, because a supervisor may stop the previous master as soon as this one reports ready. */
async function untilReady({ master, stopped }: Loaded, signal?: AbortSignal): Promise<void> {
  const { clock, log } = master;
  const halt = new AbortController();
  void stopped.reason.then((why) =>
    halt.abort(new SkeinError("internal", `The master stopped: ${why}`)),
  );
  const warn = () => log.warn("master is not ready yet", { why: whyUnready(master) });
  const cancelWarning = clock.after(limits.readyLagMs, warn);
  try {
    while (whyUnready(master) !== undefined) {
      await delay(readyPollMs, halt.signal);
      signal?.throwIfAborted();
    }
  } catch (error) {
    // It may have just been elected.
    await handOver(master);
    throw error;
  } finally {
    cancelWarning();
  }
}

/** Replaces the cluster's secrets. The master is first loaded with the old ones, which it needs to reach its peers. */
async function renewSecrets(options: MasterOptions): Promise<void> {
  if (options.token !== undefined) {
    throw new SkeinError(
      "usage",
      "--new-key creates a new token, but SKEIN_TOKEN would override it.",
      {
        hint: "Unset SKEIN_TOKEN. The new token will be in the `token` file in the data directory.",
      },
    );
  }
  await using opening = new AsyncDisposableStack();
  await replaceSecrets(await load(options, opening));
}

function unfinishedIn(state: State): Unfinished {
  return { index: state.index, jobs: jobCounts(state).unfinished, schedules: state.schedules.size };
}

function hasHostedWorkers({ loop, sessions }: Master): boolean {
  return loop.peek((state) =>
    regularWorkers(state).some(
      ({ info, number }) => info.hosted && sessions.isConnected(state, number),
    ),
  );
}

function oneReason(): { readonly reason: Promise<string>; readonly say: (reason: string) => void } {
  const { promise, resolve } = Promise.withResolvers<string>();
  return { reason: promise, say: resolve };
}
