// Starts a master: opens its stores, loads the state, serves the API and stands for election. Read this
// first, then wiring.ts and loop/loop.ts.

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { ScalingTimes } from "../autoscaler/times.ts";
import { featureLevels } from "../core/masters/feature-level.ts";
import type { State } from "../core/state.ts";
import { openJournal } from "../journal/engines.ts";
import { systemClock } from "../lib/clock.ts";
import { Closer } from "../lib/closer.ts";
import { openConservativeClock } from "../lib/conservative-clock.ts";
import { readJoinedMaster, writeJoinedMaster, type JoinedMaster } from "../lib/joined-master.ts";
import type { Log } from "../lib/log.ts";
import { ownProcess } from "../lib/own-process.ts";
import { version } from "../lib/version.ts";
import { openPayloadStore } from "../payloads/payload-store.ts";
import { SkeinError, withSkeinCode } from "../protocol/errors.ts";
import { jobCounts } from "./api/cluster/status.ts";
import { openArchive } from "./storage/archive/sqlite/sqlite-archive.ts";
import type { Master, Stores } from "./wiring/parts.ts";
import { openDataDir, type DataDir } from "./storage/disk/data-dir.ts";
import { readKeyFiles } from "./storage/disk/key-files.ts";
import { journalUrlOf } from "./storage/disk/journal-url.ts";
import { keepKnownMasters, knownMasters } from "./storage/disk/known-masters.ts";
import { isReadOnly, OwnFolder } from "./storage/disk/own-folder.ts";
import { lastKnownWall, MasterRetention } from "./storage/disk/retention.ts";
import { EngineWarnings, UsageWatch } from "./storage/disk/usage-watch.ts";
import { handOver } from "./masters/leading/hand-over.ts";
import { retentionOf } from "./storage/history/history-size.ts";
import { openHistory } from "./storage/history/history.ts";
import { replaceSecrets, takeKey, untilKeyIsNoted, workersNeedingTls } from "./masters/keying.ts";
import { openLogStore } from "./storage/logs/log-store.ts";
import { catchUp, copySnapshot } from "./deciding/recovery/catch-up.ts";
import {
  checkNobodyElse,
  watchFormerMasters,
  type DuplicateCheckOptions,
} from "./deciding/recovery/duplicate-check.ts";
import { onceEngineAnswers } from "./deciding/recovery/engine-wait.ts";
import { checkJournal, copyFiles, copyPayloads } from "./deciding/recovery/first-copy.ts";
import { loadState } from "./deciding/recovery/load-state.ts";
import { reconcileFolder } from "./deciding/recovery/reconcile-folder.ts";
import { SnapshotKeeper } from "./storage/snapshots/snapshot-keeper.ts";
import { recentSnapshots } from "./storage/snapshots/snapshots.ts";
import { serve } from "./api/serve.ts";
import { loopbackNames, planListening, type ListenOptions } from "../lib/port/listen-options.ts";
import { startParts, wire } from "./wiring/wiring.ts";

export interface MasterOptions extends ListenOptions {
  readonly dataDir: string;
  readonly id?: string;
  /** Defaults to the data directory's token. Masters on several machines must share one. */
  readonly token?: string | undefined;
  /** Replaces the cluster's key and its own token, and ends all other tokens. */
  readonly newKey?: boolean | undefined;
  readonly log: Log;
  readonly allowHosts?: readonly string[] | undefined;
  readonly strictQueues?: boolean | undefined;
  /** A journal URL (see journal/engines.ts). Defaults to SQLite in the data directory. */
  readonly journalUrl?: string | undefined;
  /** Addresses of other masters to copy from, in addition to those in the data directory. */
  readonly join?: readonly string[] | undefined;
  /** How long a worker may be silent before it is lost. */
  readonly lostAfterMs?: number | undefined;
  readonly scalingTimes?: ScalingTimes | undefined;
  /** The disk space of the history. It replaces the limit of age, and the master remembers it. */
  readonly historyBytes?: number | undefined;
  /** How much the journal grows between snapshots. */
  readonly snapshotEvery?: { readonly bytes?: number; readonly batches?: number } | undefined;
  /** Aborts a start that is waiting for the journal's engine. */
  readonly signal?: AbortSignal | undefined;
}

export interface RunningMaster extends AsyncDisposable {
  /** The address for programs on this machine: plain HTTP on loopback. */
  readonly url: string;
  /** The address for other machines, if this master listens for them. */
  readonly address: string | undefined;
  /** The workers that have joined, but cannot reach this master because it does not listen for them. */
  readonly shutOut: readonly string[];
  readonly token: string;
  /** Resolves with the reason when the master halts or is told to stop. */
  readonly closed: Promise<string>;
  /** Counts the work that is still to be done, as far as this master has read the journal. */
  unfinished(): Unfinished;
  stop(): Promise<void>;
}

export interface Unfinished {
  /** The last batch that was counted. */
  readonly index: number;
  readonly jobs: number;
  readonly schedules: number;
}

const defaultId = "m1";

export async function startMaster(options: MasterOptions): Promise<RunningMaster> {
  const plan = await planListening(options, options.log).catch(withSkeinCode);
  const isNew = options.newKey ?? false;
  if (isNew) await renewSecrets(options);
  await using opening = new Closer();
  const loaded = await load(options, opening);
  const { master, dir, halt, stopped } = loaded;
  const { archive, snapshots, journal, log, token } = master;
  takeKey(loaded, { hasTls: plan.hasTls, isNew });
  await completeCopy(options, master);
  if (plan.hasTls && journal.engine === "etcd") {
    opening.defer(keepKnownMasters(dir.own, () => addressesOfOthers(master), log));
  }
  const { url } = await serve(master, plan, opening);
  const address = plan.hasTls ? master.identity.addresses[0] : undefined;
  startParts(master);
  const publish = () => {
    dir.publish(url);
    if (plan.hasTls) dir.neighbors.publish(master.identity);
  };
  publish();
  const folder = new OwnFolder({ dir: dir.own, archive, snapshots, log, halt, publish });
  master.folder = folder;
  opening.defer(() => folder.stop());
  const former = formerMasters(dir, master);
  if (former.length > 0) {
    const watch = new AbortController();
    const { signal } = watch;
    const watched = watchFormerMasters(former, elsewhere(options, dir, master), { halt, signal });
    opening.defer(() => {
      watch.abort();
      return watched;
    });
  }
  if (isNew) await untilKeyIsNoted(master, options.signal);
  log.info("master ready", { url, ...(address && { address }), journal: journal.journalId });
  const closer = opening.move();
  const stop = async () => {
    stopped.say("it was told to stop");
    master.isLeaving = true;
    await handOver(master);
    await closer[Symbol.asyncDispose]().catch((error: unknown) => {
      // The journal is safe at all times, so a failed close deserves only a warning.
      log.warn("this master could not close all of its files and connections", { error });
    });
  };
  const shutOut = plan.hasTls ? [] : master.loop.peek(workersNeedingTls);
  const closed = stopped.reason;
  const unfinished = () => master.loop.peek(unfinishedIn);
  return { url, address, shutOut, token, closed, unfinished, stop, [Symbol.asyncDispose]: stop };
}

function unfinishedIn(state: State): Unfinished {
  return { index: state.index, jobs: jobCounts(state).unfinished, schedules: state.schedules.size };
}

/** Loads the master once with the old secrets, because only with those can it find other masters. */
async function renewSecrets(options: MasterOptions): Promise<void> {
  if (options.token !== undefined) {
    throw new SkeinError(
      "usage",
      "--new-key makes a new token, but SKEIN_TOKEN would override it.",
      {
        hint: "Unset SKEIN_TOKEN. The new token will be in the file `token` of the data directory.",
      },
    );
  }
  await using opening = new Closer();
  replaceSecrets(await load(options, opening));
}

/** Opens the stores and loads the state. The master neither serves nor stands for election yet. */
async function load(options: MasterOptions, opening: Closer) {
  const { dataDir, id = defaultId, token } = options;
  const onWait = (by: string) =>
    options.log.warn("waiting for an earlier master of this directory, which is ending", { by });
  const dir = await openDataDir({ root: dataDir, id, token, onWait });
  opening.defer(() => dir.release());
  if (dir.tokenRepaired) {
    const why =
      "a power failure can cause this; programs that have the old token must be given this one";
    options.log.warn("the token file was empty, so a new token was written", {
      file: join(dataDir, "token"),
      why,
    });
  }
  if (dir.tokenDiffers) {
    const why = "the token that was given wins; programs that read the file are refused";
    options.log.warn("the data directory has a different token", {
      file: join(dataDir, "token"),
      why,
    });
  }
  // This repairs the certificate, by which this master knows the others.
  if (!options.newKey) readKeyFiles(dataDir);
  const stores = await openStores(options, dir, opening);
  const stopped = oneReason();
  const halt = (why: Error) => {
    const todo = "Repair and remount it (`dmesg` shows what happened), then start this master";
    const disk = isReadOnly(dir.own) ? `the disk of ${dir.own} is read-only. ${todo}.` : undefined;
    options.log.error("this master stops", { error: why, ...(disk && { disk }) });
    stopped.say(disk ?? why.message);
  };
  const master = await createMaster(options, dir, stores, halt, opening);
  const check = () => checkNobodyElse(elsewhere(options, dir, master));
  return { master, dir, halt, stopped, running: await onceEngineAnswers(check, options) };
}

/** Returns the record of the join, if this is the master that joined. */
function joinedAs({ dataDir, id = defaultId }: MasterOptions): JoinedMaster | undefined {
  const joined = readJoinedMaster(dataDir);
  return joined?.id === id ? joined : undefined;
}

async function completeCopy(options: MasterOptions, { copies }: Master): Promise<void> {
  const joined = joinedAs(options);
  if (!joined || joined.payloadsLacking === 0) return;
  const payloadsLacking = await copyPayloads(copies, options.signal);
  writeJoinedMaster(options.dataDir, { ...joined, payloadsLacking });
}

function addressesOfOthers({ loop, identity }: Master): readonly string[] {
  const masters = loop.peek((state) => [...state.masters.values()]);
  return masters.flatMap(({ id, addresses }) => (id === identity.id ? [] : addresses));
}

function formerMasters(dir: DataDir, { journal }: Master): readonly string[] {
  return journal.engine === "sqlite" ? knownMasters(dir.own) : [];
}

/** The check must run before this master listens, or its own address would answer. */
function elsewhere(options: MasterOptions, dir: DataDir, master: Master): DuplicateCheckOptions {
  const { journal, loop, tail, token, dialer, identity } = master;
  const others = [...othersNamed(options, dir), ...formerMasters(dir, master)];
  const asks = { token, dialer, journalId: journal.journalId, identity };
  return { ...asks, journal, loop, look: () => tail.look(), others };
}

async function openStores(options: MasterOptions, dir: DataDir, opening: Closer): Promise<Stores> {
  const { log } = options;
  const retain = retentionOf(dir.own, options.historyBytes, log);
  const journalUrl = journalUrlOf(dir, options.journalUrl);
  const journal = opening.use(await onceEngineAnswers(() => openJournal(journalUrl), options));
  for (const note of journal.notes ?? []) log.warn("about the journal's engine", { note });
  const { journalId } = journal;
  const joined = joinedAs(options);
  if (joined) checkJournal(joined, journalId, dir.root);
  const remembered = [...knownMasters(dir.own), ...(joined?.masters ?? [])];
  // Repairing and copying must finish before the affected files are opened.
  const others = {
    dir: dir.own,
    journal,
    addresses: () => [...new Set([...othersNamed(options, dir), ...remembered])],
    token: dir.token,
    dialer: dir.dialer,
    log,
  };
  const known = await onceEngineAnswers(() => reconcileFolder(others), options);
  if (known) opening.use(known);
  const copyWhatLacks = joined && joined.payloadsLacking === undefined ? copyFiles : catchUp;
  await onceEngineAnswers<unknown>(() => copyWhatLacks(others), options);
  const path = join(dir.own, "archive.db");
  const archive = known ?? opening.use(await openArchive({ path, journalId }));
  const payloads = await openPayloadStore({ dir: join(dir.own, "payloads"), log });
  const retentionClock = opening.use(await openConservativeClock(join(dir.own, "clock")));
  const historyDir = join(dir.own, "history");
  const recent = () => recentSnapshots(join(dir.own, "snapshots"), journalId);
  const keepHistory = {
    dir: historyDir,
    journalId,
    retain,
    snapshots: recent,
    log,
    retentionClock,
  };
  const history = opening.use(await openHistory(keepHistory));
  const { bytes, batches } = options.snapshotEvery ?? {};
  const every = { everyBytes: bytes, everyBatches: batches };
  const copy = (known: readonly string[]) =>
    copySnapshot({ ...others, addresses: () => [...known, ...others.addresses()] });
  const keep = { dir: dir.own, journal, archive, history, log, copy, ...every };
  const snapshots = opening.use(new SnapshotKeeper(keep));
  const logStore = opening.use(
    await openLogStore({ dir: join(dir.own, "logs"), log, retentionClock }),
  );
  return { journal, archive, history, payloads, snapshots, logStore, retentionClock };
}

async function createMaster(
  options: MasterOptions,
  dir: DataDir,
  stores: Stores,
  halt: (why: Error) => void,
  opening: Closer,
): Promise<Master> {
  const { log } = options;
  const { journal, archive, history, payloads, snapshots } = stores;
  const usage = watchUsage(options, stores, halt);
  opening.defer(() => usage.stop());
  const identity: Master["identity"] = {
    id: options.id ?? defaultId,
    incarnation: randomBytes(8).toString("hex"),
    addresses: [],
    levels: featureLevels,
    ...ownProcess(),
  };
  const master = await wire({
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
      allowedHosts: [...loopbackNames, ...(options.allowHosts ?? [])],
    },
    log,
    lostAfterMs: options.lostAfterMs,
    scalingTimes: options.scalingTimes,
    loadState() {
      const snapshot = (indexMax: number) => snapshots.load(indexMax);
      const { incarnation } = identity;
      const wanted = { journal, archive, history, payloads, log, snapshot, incarnation };
      return onceEngineAnswers(() => loadState(wanted), options);
    },
    halt,
  });
  usage.onRoom(() => master.loop.poke());
  opening.defer(() => master.loop.stop());
  opening.defer(() => master.tail.stop());
  opening.defer(() => master.leadership.stop());
  opening.defer(() => master.absences.stop());
  opening.defer(() => master.troubles.stop());
  opening.defer(() => master.series.stop());
  opening.defer(() => master.past.stop());
  opening.defer(() => master.metrics.stop());
  opening.defer(() => master.peers.stop("this master stops"));
  const retention = startRetention(master);
  opening.defer(() => retention.stop());
  opening.defer(() => master.sessions.stop());
  opening.defer(() => master.services.deposed());
  opening.defer(() => master.planner.stop());
  opening.defer(() => master.copies.stop());
  opening.defer(() => master.relay.stop());
  return master;
}

function startRetention(master: Master): MasterRetention {
  master.retentionClock.beginAt(master.loop.peek(lastKnownWall) ?? systemClock.wall());
  return new MasterRetention({ ...master, logs: master.logStore, clock: systemClock });
}

function watchUsage({ log }: MasterOptions, stores: Stores, halt: (why: Error) => void) {
  const warnings = new EngineWarnings(stores.journal, log);
  return new UsageWatch(stores.journal, stores.archive, {
    onError: (error) => halt(error as Error),
    onLook: () => warnings.tell(),
  });
}

/** The addresses from --join, and those that other masters published in the data directory. */
function othersNamed({ join: named = [] }: MasterOptions, dir: DataDir): readonly string[] {
  return [...named, ...dir.others()];
}

function oneReason(): { readonly reason: Promise<string>; readonly say: (reason: string) => void } {
  let say: (reason: string) => void = () => {};
  const reason = new Promise<string>((resolve) => {
    say = resolve;
  });
  return { reason, say: (text) => say(text) };
}
