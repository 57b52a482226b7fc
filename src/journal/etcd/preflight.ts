// Checks that an etcd cluster can hold a journal (J6). A setup that could lose acknowledged writes is
// refused. Lesser problems become notes for the operator.

import { asError } from "../../lib/as-error.ts";
import { JournalHalt } from "../halt.ts";
import { EngineUnavailable } from "../unavailable.ts";
import type { EtcdClient } from "./client.ts";
import { NotGrpc } from "./connection.ts";
import { hiddenLeader, type DialResult, type Failure } from "./dial.ts";
import { EtcdRefusal } from "./errors.ts";
import { membersAnswer, methods, opPut, range, txn, valueIs } from "./messages.ts";
import { readMetrics } from "./metrics.ts";
import type { EtcdConfig } from "./url.ts";

/** The preflight's findings, for the log. */
export interface EtcdSettings {
  readonly clusterId: string;
  /** The number of voting members, or 0 if this user may not list them. */
  readonly members: number;
  /** The versions of the members that responded, oldest first. */
  readonly versions: readonly string[];
  /** The size at which etcd refuses writes. */
  readonly quotaBytes: number;
  /** etcd accepted a request of this size. */
  readonly requestBytes: number;
  /** Advice for the operator, in complete sentences. */
  readonly notes: readonly string[];
}

/** The timeout for the largest possible request, which can take seconds on a busy disk. */
const largeMs = 10_000;
/** etcd's own default. */
const quotaDefault = 2 * 1024 ** 3;
/** The fewest members that keep a cluster running while one is replaced. */
const membersWanted = 3;

export async function survey(client: EtcdClient, requestBytes: number): Promise<EtcdSettings> {
  const dialled = await client.survey().catch((error: unknown) => {
    throw notEtcd(error);
  });
  const told = dialled.answered.map(({ status }) => status.version).filter((one) => one !== "");
  const versions = [...new Set(told)].sort(older);
  for (const version of versions) checkEtcdVersion(version);
  await client.call(methods.range, range({ key: `${client.config.prefix}journal` }), {
    linear: "read",
  });
  await checkRequestSize(client, requestBytes);
  const [members, quota] = await Promise.all([countMembers(client), findQuota(client, dialled)]);
  for (const version of versions) checkEtcdVersion(version, members);
  return {
    clusterId: client.clusterId,
    members,
    versions,
    quotaBytes: quota ?? quotaDefault,
    requestBytes,
    notes: [
      ...versions.flatMap((version) => versionNotes(version, members)),
      ...memberNotes(members),
      ...dialled.failures.map(failureNote),
      ...(quota === undefined ? ["etcd does not report its quota: assuming 2 GiB."] : []),
    ],
  };
}

/** Throws for versions that are unsupported or can lose writes. `members` is 0 if unknown. */
export function checkEtcdVersion(version: string, members = 0): void {
  const why = whyNot(version, members);
  if (why === undefined) return;
  throw new JournalHalt("preflight", {
    what: `etcd ${version} is not supported for the journal`,
    why,
    todo: `Use ${current} or later`,
  });
}

function whyNot(version: string, members: number): string | undefined {
  if (isBefore(version, [3, 4, 0])) return "this client requires 3.4 or later";
  if (isIn(version, [3, 5, 0], [3, 5, 3])) {
    return "3.5.0 to 3.5.2 can lose acknowledged writes when a member is killed";
  }
  return members === 1 && losesAlone(version)
    ? "with a single member, it can lose acknowledged writes on power loss (fixed in 3.4.21 and 3.5.5)"
    : undefined;
}

/** A single member responds before its log is on disk (etcd-io/etcd#14370). */
const losesAlone = (version: string): boolean =>
  isIn(version, [3, 4, 0], [3, 4, 21]) || isIn(version, [3, 5, 0], [3, 5, 5]);

/** Returns advice about a supported version. */
export function versionNotes(version: string, members = 0): string[] {
  const advice = `${current} or later is recommended.`;
  const notes: string[] = [];
  if (members === 0 && losesAlone(version)) {
    notes.push(`etcd ${version} can lose acknowledged writes if it has a single member; ${advice}`);
  }
  if (isIn(version, [3, 4, 0], [3, 4, 20]) || isIn(version, [3, 5, 0], [3, 5, 7])) {
    notes.push(
      `etcd ${version} rejects reads and trims once its quota is exhausted, which stalls the cluster ` +
        `until etcd is defragmented manually; ${advice}`,
    );
  }
  if (notes.length > 0) return notes;
  if (isIn(version, [3, 4, 0], [3, 5, 0]))
    return [`etcd ${version} belongs to an old release series; ${advice}`];
  // These releases fixed stale reads after a pause, and a race between reads and leader changes.
  const known = isIn(version, [3, 5, 0], [3, 5, 28]) || isIn(version, [3, 6, 0], [3, 6, 9]);
  return known ? [`etcd ${version} has known bugs; ${advice}`] : [];
}

/** The latest release of each maintained series, as of December 2026. */
const current = "3.5.36, 3.6.16, 3.7.4";

type Version = readonly [major: number, minor: number, patch: number];

/** Whether first ≤ version < end. */
function isIn(version: string, first: Version, end: Version): boolean {
  return !isBefore(version, first) && isBefore(version, end);
}

function isBefore(version: string, [major, minor, patch]: Version): boolean {
  return older(version, `${major}.${minor}.${patch}`) < 0;
}

function memberNotes(members: number): string[] {
  if (members === 0) return ["etcd does not report its member count to this user."];
  if (members >= membersWanted) return [];
  const lives = "the journal is unavailable if any member is down: use 3 or 5.";
  return [`etcd has ${members} member${members === 1 ? "" : "s"}; ${lives}`];
}

const failureNote = ({ error }: Failure): string =>
  `An endpoint did not respond: ${error.message}.`;

/** Makes the error permanent if the peer is not etcd or is not trusted, because retrying would not help. */
function notEtcd(error: unknown): unknown {
  if (!(error instanceof EngineUnavailable)) return error;
  const all: readonly unknown[] = error.cause instanceof AggregateError ? error.cause.errors : [];
  if (all.length === 0 || all.map(asError).some(isNetworkFailure)) return error;
  const refusal = all.find((one) => one instanceof EtcdRefusal);
  if (refusal) return refusal;
  return new JournalHalt("preflight", {
    what: "the journal's endpoints do not accept etcd requests",
    why: error.message,
    todo: "Check host and port (etcd's client port is 2379), etcd:// or etcds://, and certificates",
    cause: error,
  });
}

const networkCodes: ReadonlySet<string> = new Set([
  "ECONNREFUSED",
  "ECONNRESET",
  "ETIMEDOUT",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EAI_AGAIN",
  "EPIPE",
  "ERR_HTTP2_GOAWAY_SESSION",
  "ERR_HTTP2_STREAM_CANCEL",
  "ERR_HTTP2_STREAM_ERROR",
]);

/** Whether the error may be temporary. */
function isNetworkFailure(error: Error): boolean {
  if (!(error instanceof EngineUnavailable)) return false;
  const cause = error.cause;
  if (!(cause instanceof Error)) return !(error instanceof NotGrpc);
  return !("code" in cause) || networkCodes.has(String(cause.code));
}

/** Classifies a refusal at startup as temporary, or as a halt that an operator must fix. */
export function refusedAtOpening(refusal: EtcdRefusal, { user, prefix }: EtcdConfig): Error {
  // We have just logged in, and this member has not seen the token yet.
  if (refusal.kind === "token" && user) {
    return new EngineUnavailable(`etcd does not recognize the auth token yet: ${refusal.message}`, {
      cause: refusal,
    });
  }
  if (refusal.kind === "no_space") {
    return new JournalHalt("preflight", {
      what: `cannot create a journal under ${prefix} in etcd`,
      why: "its quota is exhausted",
      todo: "Free up space (etcdctl defrag, then etcdctl alarm disarm), or raise --quota-backend-bytes",
      cause: refusal,
    });
  }
  return new JournalHalt("preflight", {
    what: `etcd does not allow ${user ? `user "${user.name}"` : "this client"} to read ${prefix}`,
    why: refusal.message,
    todo: "Put a user and password in the URL, and grant them readwrite on this prefix",
    cause: refusal,
  });
}

/** Sends a transaction of this size whose condition never holds, so it writes nothing. */
async function checkRequestSize(client: EtcdClient, bytes: number): Promise<void> {
  const key = `${client.config.prefix}journal`;
  const never = valueIs(key, "<", "");
  const ask = txn({ compare: [never], success: [opPut(key, Buffer.alloc(bytes))] });
  try {
    await client.call(methods.txn, ask, { limitMs: largeMs, linear: "write" });
  } catch (error) {
    if (!(error instanceof EtcdRefusal)) throw error;
    if (error.kind === "no_space") return; // A full etcd can still be opened, and `usage` reports it.
    throw new JournalHalt("preflight", {
      what: `etcd does not accept a request of ${bytes} bytes under ${client.config.prefix}`,
      why: error.message,
      todo:
        error.kind === "too_large"
          ? "Leave --max-request-bytes at its default of 1.5 MiB, or raise it"
          : "Grant this user readwrite on the prefix",
      cause: error,
    });
  }
}

async function countMembers(client: EtcdClient): Promise<number> {
  try {
    return membersAnswer(await client.call(methods.members, Buffer.alloc(0)));
  } catch (error) {
    if (error instanceof EtcdRefusal) return 0;
    throw error;
  }
}

/** Returns the quota, if known. Halts if this user cannot read etcd's usage. */
async function findQuota(client: EtcdClient, { status, connection }: DialResult) {
  if (status.quota > 0) return status.quota;
  const isHidden = status.leader === hiddenLeader;
  const metrics = await readMetrics(connection.endpoint, client.config).catch((error: unknown) => {
    if (isHidden) throw error;
    return undefined;
  });
  if (isHidden && metrics?.bytesInUse === undefined) {
    throw new JournalHalt("preflight", {
      what: "etcd does not report its usage to this user",
      why: "Skein must reject submits before etcd's quota is exhausted, but cannot read its status or /metrics",
      todo: "Allow this host to read /metrics on the client port, or grant the user the root role",
    });
  }
  return metrics?.quota;
}

function numbersOf(version: string): number[] {
  return version.split(/[.-]/).map(Number);
}

function older(one: string, other: string): number {
  const [left, right] = [numbersOf(one), numbersOf(other)];
  const at = left.findIndex((part, index) => part !== right[index]);
  return at === -1 ? 0 : (left[at] ?? 0) - (right[at] ?? 0);
}
