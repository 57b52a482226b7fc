// Finds the cluster for a command, and connects to it. It extends the search order of sdk/locate-cluster.ts with
// --database, the project's data directory, and the masters that run in a data directory.

import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { makeAsk, type AskRoute, type AsOfOptions } from "../../client/ask.ts";
// The client's index would also load the decoder of outcomes, which slows every start.
import { onceWaiting } from "../../client/wait.ts";
import { Caller, type CallerOptions } from "../../client/calls.ts";
import type { CallOptions, Client, Transport } from "../../client/index.ts";
import { isSilence } from "../../client/transport.ts";
import { DialRefused } from "../../lib/tls/opening.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { portDefault } from "../../client/address.ts";
import { locateCluster } from "../../sdk/locate-cluster.ts";
import { defaultDataDir, dialerFor, type Located } from "../../sdk/locate.ts";
import type { Io } from "../process/io.ts";
import { duration, timeSpan } from "../../text/format.ts";
import type { Follower } from "./by-database.ts";

export interface ClusterOptions {
  readonly url?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly data?: string | undefined;
  /** A URL, or true to use DATABASE_URL. */
  readonly database?: string | true | undefined;
  readonly json?: boolean | undefined;
}

export interface Cluster extends Located {
  /** The advice to show if no master responds. */
  readonly hint: string;
  /** Set if the masters are expected to run in this directory, which can then tell why they do not respond. */
  readonly dataDir?: string;
  /** The cluster has a key, so its masters may be on other machines. */
  readonly listens?: boolean;
  /** The command runs as a task of this cluster, though not with its task token. */
  readonly isOfTask?: boolean;
  /** Its responses are printed as text, so they must be made safe. */
  readonly isForPeople?: boolean;
  /** Only with --database. It has the current addresses and token. */
  readonly follower?: Follower;
}

/** How long to retry a failed connection if no master has responded yet. */
const firstContactMs = 1_000;
/** Connection failures are reported once they last this long. */
const quietMs = 1_000;
/** A running master responds within this time, if only to report that its journal is unresponsive. */
const frozenMs = 12_000;
const stalledMs = 5_000;
const retryMs = 30_000;
const startOne = "Start one with `skein up`, or specify another with --url or SKEIN_URL.";
const joinAgain = "If the cluster has moved: `skein join NEW-ADDRESS`.";

/** `say` receives messages about persistent connection failures. */
export async function connectClient(
  cluster: Cluster,
  env: Io["env"],
  say: (text: string) => void,
  asOf?: AsOfOptions,
): Promise<Client> {
  const client = await clientOf(cluster, env, say, asOf);
  await rememberMasters(cluster, client);
  return client;
}

/** Like `connectClient`, for a command that only calls routes by name. It does not load the client's methods. */
export async function connectRoutes(
  cluster: Cluster,
  env: Io["env"],
  say: (text: string) => void,
  asOf?: AsOfOptions,
): Promise<AskRoute> {
  const caller = new Caller(await callerOptions(cluster, env, say));
  const ask = makeAsk(caller, asOf);
  if (cluster.remember) {
    const { clusterCalls } = await import("../../client/cluster-calls.ts");
    await rememberMasters(cluster, clusterCalls(ask, caller));
  }
  return ask;
}

async function rememberMasters(cluster: Cluster, client: Pick<Client, "masters">): Promise<void> {
  if (!cluster.remember) return;
  const { items } = await client.masters();
  cluster.remember(items.map(({ address }) => address));
}

export async function clientOf(
  cluster: Cluster,
  env: Io["env"],
  say: (text: string) => void,
  { at, onAsOf }: AsOfOptions = {},
): Promise<Client> {
  const { createClient } = await import("../../client/client.ts");
  return createClient({ ...(await callerOptions(cluster, env, say)), at, onAsOf });
}

async function callerOptions(
  cluster: Cluster,
  env: Io["env"],
  say: (text: string) => void,
): Promise<CallerOptions> {
  const send = transportTo(cluster);
  const transport = reportingFailures(send, cluster, env, say);
  return {
    masters: await answeringFirst(cluster, env),
    token: cluster.token,
    retryMs,
    onRefused: reportingRefusals(say),
    waitsForRoom: cluster.isOfTask,
    // Another machine can vanish without closing its connections, and only a probe notices that.
    transport: cluster.listens ? Object.assign(transport, { aside: send }) : transport,
  };
}

/** A call is retried for 30 s, so the cause of a stall that outlasts an election is shown before that. */
function reportingRefusals(say: (text: string) => void): (error: SkeinError) => void {
  const onWaiting = onceWaiting(say);
  let stall = { since: 0, lastAt: -Infinity, isSaid: false };
  return (error) => {
    onWaiting(error);
    if (error.code !== "stalled" || error.details.waits) return;
    const now = performance.now();
    if (now - stall.lastAt > retryMs) stall = { since: now, lastAt: now, isSaid: false };
    stall.lastAt = now;
    if (stall.isSaid || now - stall.since < stalledMs) return;
    stall.isSaid = true;
    say(`${error.message} Retrying.`);
  };
}

export function transportTo({ dialer, isForPeople, follower }: Cluster): Transport {
  const send = follower?.transport ?? httpTransportBy(dialer);
  return isForPeople ? showingSafely(send) : send;
}

/** Stored values are saved and not shown. Logs keep their colors, and have a filter of their own. */
const exactPaths = /^\/v1\/(?:data\/[^/]+$|payloads|attempt\/)|\/logs$/;

function showingSafely(transport: Transport): Transport {
  return async (request) => {
    const response = await transport(request);
    const isJson = response.header("content-type")?.startsWith("application/json") ?? false;
    if (!isJson || response.status >= 300 || exactPaths.test(new URL(request.url).pathname)) {
      return response;
    }
    const text = async () => {
      const json = await response.text();
      // JSON has each such character either escaped or beyond ASCII.
      if (!/\\|[^ -~]/.test(json)) return json;
      const { visibleView } = await import("../text/visible-view.ts");
      return JSON.stringify(visibleView(JSON.parse(json)));
    };
    return { ...response, text };
  };
}

async function answeringFirst(cluster: Cluster, env: Io["env"]): Promise<readonly string[]> {
  if (cluster.masters.length === 1 || !isElsewhere(cluster)) return cluster.masters;
  const { reach } = await import("../../sdk/reach.ts");
  return reach(cluster, { retryMs: firstContactMs, slowMs: retryMs, env });
}

function isElsewhere({ masters }: Pick<Cluster, "masters">): boolean {
  return masters.some((url) => url.startsWith("https:"));
}

export async function findCluster(options: ClusterOptions, env: Io["env"]): Promise<Cluster> {
  if (options.database !== undefined) {
    const { findByDatabase } = await import("./by-database.ts");
    return {
      ...(await findByDatabase(options.database, options, env)),
      isForPeople: !options.json,
    };
  }
  // It is probably an unset variable, and the default may be another cluster.
  if (options.url?.trim() === "")
    throw new SkeinError("usage", "The address is empty.", {
      hint: "Specify one, or omit the flag.",
    });
  // A command that is given its masters does not need to look for a project.
  const isGiven = Boolean(options.url ?? env["SKEIN_URL"]);
  const selection = isGiven ? options : (await import("./project.ts")).inProject(options, env);
  return { ...(await locate(selection, env)), isForPeople: !options.json };
}

async function locate(options: ClusterOptions, env: Io["env"]): Promise<Cluster> {
  const { url, data, tokenFile } = options;
  const dataDir = data ?? defaultDataDir(env);
  // --data overrides SKEIN_URL only if a master has run there. A remote worker uses --data just for its own
  // files.
  const prefersDataDir =
    data !== undefined && (await addressFiles()).leftAddresses(data).length > 0;
  let selection: Pick<Cluster, "hint" | "dataDir"> = { hint: startOne };
  const localMasters = (hasToken: boolean) => {
    selection = { ...selection, dataDir };
    return findMasters(dataDir, hasToken);
  };
  const given = tokenFile === undefined ? undefined : await readTokenFile(tokenFile);
  const onlyDataDir = data !== undefined;
  const found = await locateCluster(
    { url, token: given, dataDir, onlyDataDir, prefersDataDir, localMasters },
    env,
  );
  if (found.isJoined) return { ...found, hint: joinAgain, listens: true };
  const { token } = found;
  const needsKey = !parseToken(token) && isElsewhere(found);
  const dialer = needsKey && (await import("./given-key.ts")).dialerByKey(env);
  if (dialer) return { ...found, ...selection, dialer, listens: true };
  const dirs = tokenFile === undefined ? [dataDir] : [dirname(tokenFile), dataDir];
  const keyDir = dirs.find((dir) => existsSync(join(dir, "tls.pem")));
  const listens = (parseToken(token)?.pin ?? keyDir) !== undefined;
  return { ...found, ...selection, dialer: dialerFor(token, keyDir ?? dataDir), listens };
}

/** A command that is given its masters does not need this module. */
function addressFiles() {
  return import("../../locations/master-addresses.ts");
}

async function findMasters(dir: string, hasToken: boolean): Promise<string[]> {
  const { leftAddresses, mastersDir } = await addressFiles();
  const left = leftAddresses(dir).map(({ url }) => url);
  // An application's master has an arbitrary port. After a reboot or a copy, its stored address may be another master's.
  const { launcherDir } = await import("./project.ts");
  if (existsSync(launcherDir(dir))) {
    const { holdersIn } = await import("./local-masters.ts");
    if (holdersIn(dir).length === 0) throw await noLaunchedMaster(dir);
  }
  if (left.length > 0) return left;
  if (hasToken) return [`http://127.0.0.1:${portDefault}`];
  const message = `No cluster found: SKEIN_URL is not set, and there is no ${join(mastersDir(dir), "*", "address")}.`;
  if (existsSync(mastersDir(dir))) throw await explainLocally(dir, message);
  const hint = `${startOne} For a cluster in DATABASE_URL, add --database.`;
  throw new SkeinError("unreachable", message, { hint });
}

/** Returns the error for masters of this directory that do not answer. `message` applies if none of them runs. */
async function explainLocally(dir: string, message: string, cause?: unknown): Promise<SkeinError> {
  const { leftAddresses, mastersDir } = await addressFiles();
  if (!existsSync(mastersDir(dir)))
    return new SkeinError("unreachable", message, { cause, hint: startOne });
  const { goneHint, runningMaster } = await import("./local-masters.ts");
  const { launcherDir } = await import("./project.ts");
  const running = runningMaster(dir);
  if (!running && existsSync(launcherDir(dir))) return noLaunchedMaster(dir, cause);
  const hint = running?.hint ?? (leftAddresses(dir).length > 0 ? goneHint(dir) : startOne);
  return new SkeinError("unreachable", running?.message ?? message, { cause, hint });
}

async function noLaunchedMaster(dir: string, cause?: unknown): Promise<SkeinError> {
  const { readMovedTo } = await import("../../locations/journal-file.ts");
  const movedTo = readMovedTo(dir);
  if (movedTo !== undefined) {
    const message = `The cluster of ${dir} has moved to ${movedTo}.`;
    return new SkeinError("usage", message, { hint: "Add --database, which reads DATABASE_URL." });
  }
  const { shellWord } = await import("../../text/shell/command-line.ts");
  const hint = `Start the application, or only its master: \`skein master --ensure --data ${shellWord(dir)}\`.`;
  return new SkeinError("unreachable", `No master is running in ${dir}.`, { cause, hint });
}

async function readTokenFile(file: string): Promise<string> {
  const hint = "Specify a file that contains the cluster's token.";
  const bytes = await readFile(file).catch((cause: unknown) => {
    throw new SkeinError("unauthorized", `The token file ${file} cannot be read.`, { cause, hint });
  });
  const { decodeSaved } = await import("../../lib/files/saved-text.ts");
  const token = decodeSaved(bytes, file).trim();
  if (token !== "") return token;
  throw new SkeinError("unauthorized", `The token file ${file} is empty.`, { hint });
}

/** Wraps a transport to report failures during retries, and to give up early if no master ever responded. */
function reportingFailures(
  transport: Transport,
  cluster: Cluster,
  env: Io["env"],
  say: (text: string) => void,
): Transport {
  // A master has responded to the look-up.
  let answered = cluster.follower !== undefined;
  let failureSince: number | undefined;
  let told = false;
  return async (request) => {
    const begin = performance.now();
    const { url, alarm, silenceMs } = request;
    const notify = (why: string) => {
      if (!told)
        say(`${new URL(url).host} is not responding (${why}); retrying for ${timeSpan(retryMs)}.`);
      told = true;
    };
    // A short request stays open for the whole call, so its failure would come too late for a notice.
    const lateMs = (alarm?.ms ?? Infinity) + frozenMs;
    const isShort = lateMs < silenceMs && silenceMs <= retryMs;
    const timer = isShort ? setTimeout(notify, lateMs, "timed out") : undefined;
    try {
      const response = await transport(request).finally(() => clearTimeout(timer));
      if (told) say("The master is responding again.");
      [answered, failureSince, told] = [true, undefined, false];
      return response;
    } catch (cause) {
      if (request.signal?.aborted || cause instanceof DialRefused) throw cause;
      const why = (await import("./network-reason.ts")).networkReason(cause);
      // If the connection timed out, count the entire wait as time spent failing.
      const code = cause instanceof Error && "code" in cause ? cause.code : undefined;
      const isSlow = isSilence(cause);
      const timedOut = isSlow || code === "ETIMEDOUT";
      // A master that died during this change may have recorded it, so it is worth the full wait.
      if (code === "ECONNRESET" && request.method !== "GET" && !isElsewhere(cluster))
        answered = true;
      failureSince ??= timedOut ? begin : performance.now();
      const spentMs = performance.now() - failureSince;
      const { host } = new URL(request.url);
      // A master that has accepted the connection may only be slow, and gets the full wait.
      if (!answered && !isSlow && spentMs >= firstContactMs) {
        if (isElsewhere(cluster)) {
          throw (await import("../../sdk/reach.ts")).notReached(cluster, [cause], env);
        }
        const where = cluster.masters.length > 1 ? cluster.masters.join(", ") : host;
        const message = `No master is reachable at ${where}: ${why} (tried for ${duration(spentMs)}).`;
        if (cluster.dataDir) throw await explainLocally(cluster.dataDir, message, cause);
        throw new SkeinError("unreachable", message, { cause, hint: cluster.hint });
      }
      if (spentMs >= quietMs) notify(why);
      throw cause;
    }
  };
}

/** Longer than an election among healthy masters. */
const leaderMs = 3_000;

/** Reads from the leader, and falls back to any master if there is no leader, or only a slow one. */
export async function fromLeader<T>(
  cli: { readonly io: Io; readonly past?: object | undefined },
  ask: (options: CallOptions) => Promise<T>,
): Promise<T> {
  const { signal } = cli.io;
  // Every master can serve a point-in-time query, so a standby may spare the leader that work.
  if (cli.past) return ask({ signal });
  try {
    return await ask({ signal, strong: true, retryMs: leaderMs });
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    if (isSilence(error.cause)) return ask({ signal });
    // If no master can respond, its error names the cause, which is what the caller wants to know.
    if (error.code === "stalled" || error.code === "not_leading") {
      return ask({ signal, retryMs: leaderMs }).catch((second: unknown) => {
        if (second instanceof SkeinError && isSilence(second.cause)) return ask({ signal });
        throw second;
      });
    }
    if (error.code !== "unreachable") throw error;
    // The leader may have an address that this machine cannot reach, as behind a load balancer.
    const soon = AbortSignal.any([signal, AbortSignal.timeout(leaderMs)]);
    return ask({ signal: soon, retryMs: firstContactMs }).catch(() => {
      signal.throwIfAborted();
      throw error;
    });
  }
}
