// Runs the local checks and, if a cluster is configured, the cluster checks.

import { join } from "node:path";
import { createClient } from "../../client/client.ts";
import { addresses, type CallOptions, type Client, type WorkerView } from "../../client/index.ts";
import { journalFile } from "../../locations/journal-file.ts";
import { version } from "../../lib/version.ts";
import { isWindows } from "../../lib/platform.ts";
import { httpTransport } from "../../link/http-transport.ts";
import { isFromMaster } from "../../protocol/responses.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { clientProtocol } from "../../protocol/messages.ts";
import { isDrillWorker } from "../../protocol/model/drills.ts";
import { joinedFiles } from "../../sdk/joined.ts";
import { defaultDataDir } from "../../sdk/locate.ts";
import {
  findCluster,
  transportTo,
  type Cluster,
  type ClusterOptions,
} from "../connection/connection.ts";
import { inProject } from "../connection/project.ts";
import { take } from "../invocation/lists.ts";
import type { Io } from "../process/io.ts";
import { newestBackup } from "./backups.ts";
import * as cluster from "./cluster-checks.ts";
import { checkCopies } from "./copy-checks.ts";
import { checkCoverage } from "./coverage-checks.ts";
import type { Reached } from "./cluster-checks.ts";
import { examineEtcd } from "./etcd-check.ts";
import { bad, ok, type CheckResult } from "./check-result.ts";
import * as local from "./local-checks.ts";
import * as ownMachine from "./machine.ts";
import type { MachineProbe } from "./machine.ts";
import * as network from "./network-checks.ts";
import * as reported from "./reported-checks.ts";
import { checkRestores } from "./restore-check.ts";
import { checkSchedules } from "./schedule-checks.ts";
import { checkStore, examineBucket, examineDatabase } from "./store-checks.ts";
import { probePackets, reach } from "./network.ts";
import { examineReplicas } from "./replica-check.ts";

export interface Examined {
  readonly results: readonly CheckResult[];
  /** Why the cluster checks were skipped. */
  readonly localOnly: string | undefined;
}

export interface DoctorOptions extends ClusterOptions {
  readonly backup?: string | undefined;
}

export interface DoctorIo extends Io {
  /** Replaces the real measurements in tests. */
  readonly machine?: MachineProbe;
}

const askMs = 3_000;
const portDefault = 7420;
const schedulesMax = 10_000;
const dialledMax = 64;

export async function examine(options: DoctorOptions, io: DoctorIo): Promise<Examined> {
  const found = await findCluster(options, io.env).catch((error: unknown) => {
    const isMisused =
      options.database !== undefined && error instanceof SkeinError && error.code === "usage";
    if (error instanceof SkeinError && !isMisused) return error;
    throw error;
  });
  const known = found instanceof SkeinError ? undefined : found;
  const here = await examineHere(options, known?.masters ?? [], io);
  // Check backups even without a cluster, since that is when they are needed.
  const { backup } = options;
  if (backup !== undefined) here.push(cluster.checkBackup(await newestBackup(backup, io.now())));
  if (found instanceof SkeinError) {
    const none = found.code === "unreachable" && options.database === undefined;
    const results = none ? here : [...here, bad("masters", found.message, "", found.hint)];
    return { results, localOnly: found.message };
  }
  const { results, localOnly } = await examineCluster(found, options, io);
  return { results: [...here, ...results], localOnly };
}

// ── this machine ─────────────────────────────────────────────────────────────────────────

async function examineHere(
  options: DoctorOptions,
  masters: readonly string[],
  { env, machine = ownMachine }: DoctorIo,
): Promise<CheckResult[]> {
  const dir = inProject(options, env).data ?? defaultDataDir(env);
  const [dirFacts, token, names, loopback, owner] = await Promise.all([
    machine.inspectDir(dir),
    machine.tokenFile(dir, env),
    machine.lookups(masters.map(local.hostOf).filter((host) => host !== "")),
    machine.loopbackFailure(),
    portOwner(machine),
  ]);
  const secrets = await ownMachine.modesOf([
    join(dir, "tls.key"),
    journalFile(dir),
    ...joinedFiles(dir, env),
  ]);
  const capacity = machine.capacity();
  const syncMs = dirFacts.writable ? await machine.measureFsyncMs(dirFacts.there) : undefined;
  const modes = [
    // A machine that has joined keeps its token in another file.
    ...(token.mode === undefined && secrets.length > 0 ? [] : [local.checkToken(token)]),
    ...(secrets.length > 0 ? [local.checkSecrets(secrets)] : []),
  ];
  return [
    // This is for bug reports. On a version that is too old, no command starts (main.ts).
    ok("node", process.version),
    local.checkDataDir(dirFacts),
    local.checkDiskFree(dirFacts),
    local.checkDiskSpeed(syncMs),
    ...(isWindows ? [local.uncheckedAccess(dir)] : modes),
    local.checkOpenFiles(machine.openFilesLimit()),
    local.checkMemory(capacity),
    local.checkCpu(capacity),
    local.checkInit(machine.firstProgram()),
    local.checkNames(names),
    local.checkLoopback(loopback),
    local.checkPort(portDefault, owner),
    local.checkProxy(env, masters),
    ...(await examineEtcd(dir)),
    ...(await examineDatabase(dir, env)),
    ...(await examineBucket(env)),
  ];
}

/** Recognizes a master by its refusal of a request without a token. */
async function portOwner(machine: MachineProbe): Promise<"nobody" | "skein" | "another"> {
  if ((await machine.probePort("127.0.0.1", portDefault)) !== undefined) return "nobody";
  try {
    const [method, path] = addresses.version;
    const request = { method, url: `http://127.0.0.1:${portDefault}${path}`, headers: {} };
    const response = await httpTransport({
      ...request,
      body: undefined,
      signal: undefined,
      silenceMs: askMs,
    });
    return isFromMaster(response, await response.text()) ? "skein" : "another";
  } catch {
    return "another";
  }
}

// ── the cluster ──────────────────────────────────────────────────────────────────────────

/** What the checks of a cluster share. */
interface Visit {
  readonly found: Cluster;
  readonly client: Client;
  /** A separate client, because a redirect to the leader may leave it at an address that this machine cannot reach. */
  readonly forLeader: Client;
  readonly options: DoctorOptions;
  readonly io: DoctorIo;
  /** The addresses that this machine knew before it asked. */
  readonly first: readonly Reached[];
}

async function examineCluster(
  found: Cluster,
  options: DoctorOptions,
  io: DoctorIo,
): Promise<Examined> {
  const { masters, token } = found;
  const first = await Promise.all(masters.map((address) => reach(address, found, io)));
  const living = answering(first);
  if (living.length === 0) {
    return { results: [cluster.checkReach(first)], localOnly: "no master is reachable from here" };
  }
  const transport = transportTo(found);
  const connect = () => createClient({ masters: living, token, retryMs: askMs, transport });
  const visit = { found, client: connect(), forLeader: connect(), options, io, first };
  const isNamed = parseToken(token) !== undefined;
  const results: CheckResult[] = [];
  try {
    if (!found.listens && !isNamed) results.push(...(await examineOneMachine(visit)));
    else for await (const result of examineFleet(visit)) results.push(result);
    return { results, localOnly: undefined };
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    const check = isNamed && error.code === "unauthorized" ? "token" : "masters";
    const localOnly = results.length === 0 ? error.message : undefined;
    const failure = bad(check, error.kind.title, error.message, error.hint);
    return { results: [...results.filter((one) => one.check !== check), failure], localOnly };
  }
}

function answering(reached: readonly Reached[]): string[] {
  return reached.filter(({ ms }) => ms !== undefined).map(({ address }) => address);
}

async function examineOneMachine(visit: Visit): Promise<CheckResult[]> {
  const { io } = visit;
  const seen = await askLeader(visit);
  const reached = await reachAlso(
    seen.view.items.map(({ address }) => address),
    visit,
  );
  const refused = await refusedBy(seen.workers, io.machine ?? ownMachine);
  return [cluster.checkReach(reached), ...checkSeen(seen, reached, refused, visit.options)];
}

/** Checks the network first and with small requests, because large responses may be what does not arrive. */
async function* examineFleet(visit: Visit): AsyncGenerator<CheckResult> {
  const { found, client, io } = visit;
  const { signal } = io;
  // The shortest response goes first, since it shares a packet with the handshake. `whoami` repeats any error.
  await client.version({ signal }).catch(() => {});
  const who = await client.whoami({ signal });
  if (!who.own) yield network.checkBearer(who);
  // A token without a pin is sent only to the address that the user gave.
  const advertised = who.own || parseToken(found.token)?.pin ? who.masters : [];
  const reached = await reachAlso(advertised, visit);
  yield* network.checkAddresses(reached, advertised);
  const probes = await Promise.all(answering(reached).map((one) => probePackets(one, found, io)));
  const packets = network.checkPackets(probes.filter((one) => one !== undefined));
  yield packets;
  const readsNothing =
    who.invitation || who.shared || ["gateway", "producer", "app"].includes(who.role);
  if (readsNothing || packets.level === "bad") yield cluster.checkOwnClock(reached);
  else if (who.role === "worker") {
    yield cluster.checkOwnClock(reached);
    yield network.checkOwnWorker(who.name, await ownWorker(who.name, visit));
  } else {
    // Nothing connects to a worker on another machine, so no port is dialled.
    yield* checkSeen(await askLeader(visit), reached, undefined, visit.options);
  }
}

async function reachAlso(more: readonly string[], { found, first, io }: Visit): Promise<Reached[]> {
  const rest = more.filter((address) => !found.masters.includes(address));
  return [...first, ...(await Promise.all(rest.map((address) => reach(address, found, io))))];
}

async function ownWorker(id: string, { client, io }: Visit): Promise<WorkerView | undefined> {
  return client.worker(id, { signal: io.signal }).catch((error: unknown) => {
    if (error instanceof SkeinError && error.code === "not_found") return undefined;
    throw error;
  });
}

function checkSeen(
  {
    status,
    view,
    workers,
    overview,
    server,
    replicas,
    schedules,
    coverage,
  }: Awaited<ReturnType<typeof ask>>,
  reached: readonly Reached[],
  refused: Awaited<ReturnType<typeof refusedBy>> | undefined,
  { backup }: DoctorOptions,
): CheckResult[] {
  const own = { version, protocol: clientProtocol };
  return [
    reported.checkLeader(status),
    reported.checkStandbys(view),
    reported.checkMasterClocks(view),
    cluster.checkOwnClock(reached),
    cluster.checkVersions({ own, cluster: server, masters: view.items, workers }),
    ...reported.checkCappedLevel(status),
    ...schedules,
    reported.checkWorkers(workers, status),
    cluster.checkWorkerReach(workers, refused),
    ...replicas,
    reported.checkArchive(status),
    ...coverage,
    ...checkStore(status),
    ...checkCopies(status),
    checkRestores(status.journal.engine, view),
    ...(backup === undefined ? [cluster.checkBackup(undefined)] : []),
    reported.checkAttention(overview),
  ];
}

/** Only the leader knows every alert. Any master is asked if there is none, or if it cannot be reached. */
async function askLeader({ client, forLeader, io }: Visit) {
  const signal = AbortSignal.any([io.signal, AbortSignal.timeout(2 * askMs)]);
  const hasLeader = await forLeader.version({ signal, strong: true }).then(
    () => true,
    () => false,
  );
  return hasLeader ? ask(forLeader, { strong: true }, io) : ask(client, {}, io);
}

async function ask(client: Client, wish: Pick<CallOptions, "strong">, io: Io) {
  const { signal } = io;
  const how = { ...wish, signal };
  const [status, view, workers, overview, server] = await Promise.all([
    client.status(how),
    client.masters(how),
    take(Infinity, (page) => client.workers(page, how)),
    client.overview(how),
    client.version({ signal }),
  ]);
  const page = await take(schedulesMax, (part) => client.schedules(part, { signal }));
  const schedules = checkSchedules(view.items, page.items, io.now());
  // A drill must not set off an alarm that relies on this command.
  const regular = workers.items.filter(({ id }) => !isDrillWorker(id));
  const replicas = await examineReplicas(client, status, signal);
  const coverage = checkCoverage(status, io.now());
  return { status, view, coverage, schedules, workers: regular, replicas, overview, server };
}

/** Returns the active workers whose port cannot be reached from here. */
async function refusedBy(workers: readonly WorkerView[], machine: MachineProbe) {
  const some = workers.filter(({ state }) => state === "active").slice(0, dialledMax);
  const all = await Promise.all(
    some.map(async ({ id, address }) => {
      const at = address.lastIndexOf(":");
      const why = await machine.probePort(
        address.slice(0, at).replace(/^\[|\]$/g, ""),
        Number(address.slice(at + 1)),
      );
      return why === undefined ? [] : [{ id, why: `${address}, ${why}` }];
    }),
  );
  return all.flat();
}
