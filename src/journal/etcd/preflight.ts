// What an etcd must be to hold a journal (J6): refused here is what would break P1, noted is what
// its operator should know.

import { asError } from "../../lib/as-error.ts";
import { JournalHalt } from "../halt.ts";
import { EngineUnavailable } from "../unavailable.ts";
import type { EtcdClient } from "./client.ts";
import { hiddenLeader, type Dialled, type Trouble } from "./dial.ts";
import { EtcdRefusal } from "./errors.ts";
import { membersAnswer, methods, opPut, range, txn, valueIs } from "./messages.ts";
import { readMetrics } from "./metrics.ts";
import type { EtcdPlace } from "./url.ts";

/** What was found when the journal was opened, to be logged. */
export interface EtcdSettings {
  readonly clusterId: string;
  /** Voting members; 0 if etcd does not tell this user. */
  readonly members: number;
  /** Of the members that answered, oldest first. */
  readonly versions: readonly string[];
  /** Where etcd refuses writes. */
  readonly quotaBytes: number;
  /** A request of this size was taken. */
  readonly requestBytes: number;
  /** What an operator should know, in whole sentences. */
  readonly notes: readonly string[];
}

/** For the largest request there is; a busy disk may take seconds for it. */
const largeMs = 10_000;
/** etcd's own default. */
const quotaDefault = 2 * 1024 ** 3;
/** For a cluster that is meant to keep running while members are replaced. */
const membersWanted = 3;

export async function survey(client: EtcdClient, requestBytes: number): Promise<EtcdSettings> {
  const dialled = await client.survey().catch((error: unknown) => {
    throw notEtcd(error);
  });
  const told = dialled.answered.map(({ status }) => status.version).filter((one) => one !== "");
  const versions = [...new Set(told)].sort(older);
  for (const version of versions) checkVersion(version);
  await client.call(methods.range, range({ key: `${client.place.prefix}journal` }), {
    linear: "read",
  });
  await checkRequestSize(client, requestBytes);
  const [members, quota] = await Promise.all([countMembers(client), findQuota(client, dialled)]);
  for (const version of versions) checkVersion(version, members);
  return {
    clusterId: client.clusterId,
    members,
    versions,
    quotaBytes: quota ?? quotaDefault,
    requestBytes,
    notes: [
      ...versions.flatMap((version) => versionNotes(version, members)),
      ...memberNotes(members),
      ...dialled.troubles.map(troubleNote),
      ...(quota === undefined ? ["etcd does not tell its quota: 2 GiB are assumed."] : []),
    ],
  };
}

/** Throws for versions that lose or never had what a journal rests on. `members`: 0 if that is not known. */
export function checkVersion(version: string, members = 0): void {
  const why = whyNot(version, members);
  if (why === undefined) return;
  throw new JournalHalt("preflight", {
    what: `etcd ${version} cannot hold a journal`,
    why,
    todo: `Use ${current} or later`,
  });
}

function whyNot(version: string, members: number): string | undefined {
  if (isBefore(version, [3, 4, 0])) return "this client is made for 3.4 and later";
  if (isIn(version, [3, 5, 0], [3, 5, 3])) {
    return "3.5.0 to 3.5.2 can lose acknowledged writes when a member is killed";
  }
  return members === 1 && losesAlone(version)
    ? "with one member it can lose acknowledged writes when the power fails (mended in 3.4.21 and 3.5.5)"
    : undefined;
}

/** etcd's issue 14370: a single member answers before its log is on the disk. */
const losesAlone = (version: string): boolean =>
  isIn(version, [3, 4, 0], [3, 4, 21]) || isIn(version, [3, 5, 0], [3, 5, 5]);

/** Advice about a version that may be used. */
export function versionNotes(version: string, members = 0): string[] {
  const advice = `${current} or later is advised.`;
  const notes: string[] = [];
  if (members === 0 && losesAlone(version)) {
    notes.push(`etcd ${version} can lose acknowledged writes if it has one member; ${advice}`);
  }
  if (isIn(version, [3, 4, 0], [3, 4, 20]) || isIn(version, [3, 5, 0], [3, 5, 7])) {
    notes.push(
      `etcd ${version} takes neither reads nor trims once its quota is used up, so that the cluster stands ` +
        `still until somebody defragments it by hand; ${advice}`,
    );
  }
  if (notes.length > 0) return notes;
  if (isIn(version, [3, 4, 0], [3, 5, 0]))
    return [`etcd ${version} is of an old series; ${advice}`];
  // There stale reads after a pause were mended, and a race of reads with a change of the leader.
  const known = isIn(version, [3, 5, 0], [3, 5, 28]) || isIn(version, [3, 6, 0], [3, 6, 9]);
  return known ? [`etcd ${version} has known bugs; ${advice}`] : [];
}

/** The newest of each series that is kept up, as of December 2026. */
const current = "3.5.36, 3.6.16, 3.7.4";

type Version = readonly [major: number, minor: number, patch: number];

/** From the first on, and before the second. */
function isIn(version: string, first: Version, end: Version): boolean {
  return !isBefore(version, first) && isBefore(version, end);
}

function isBefore(version: string, [major, minor, patch]: Version): boolean {
  return older(version, `${major}.${minor}.${patch}`) < 0;
}

function memberNotes(members: number): string[] {
  if (members === 0) return ["etcd does not tell this user how many members it has."];
  if (members >= membersWanted) return [];
  const lives = "the journal is there only while all of them are: use 3 or 5.";
  return [`etcd has ${members} member${members === 1 ? "" : "s"}; ${lives}`];
}

const troubleNote = ({ error }: Trouble): string => `An endpoint did not answer: ${error.message}.`;

/** Something answers that is no etcd, or is not to be trusted: waiting would not help. */
function notEtcd(error: unknown): unknown {
  if (!(error instanceof EngineUnavailable)) return error;
  const all: readonly unknown[] = error.cause instanceof AggregateError ? error.cause.errors : [];
  if (all.length === 0 || all.map(asError).some(isNetworkTrouble)) return error;
  const refusal = all.find((one) => one instanceof EtcdRefusal);
  if (refusal) return refusal;
  return new JournalHalt("preflight", {
    what: "what answers at the endpoints of this journal cannot be talked to as etcd",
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

/** Trouble that may pass by itself. */
function isNetworkTrouble(error: Error): boolean {
  if (!(error instanceof EngineUnavailable)) return false;
  const cause = error.cause;
  if (!(cause instanceof Error)) return !/not gRPC/.test(error.message);
  return !("code" in cause) || networkCodes.has(String(cause.code));
}

/** What a definite no means at a start: what passes by itself, or what a person has to mend. */
export function refusedAtOpening(refusal: EtcdRefusal, { user, prefix }: EtcdPlace): Error {
  // It has logged in just now: the member that was asked has not heard of its token yet.
  if (refusal.kind === "token" && user) {
    return new EngineUnavailable(`etcd does not know our token yet: ${refusal.message}`, {
      cause: refusal,
    });
  }
  if (refusal.kind === "no_space") {
    return new JournalHalt("preflight", {
      what: `no journal can be made below ${prefix} in etcd`,
      why: "its quota is used up",
      todo: "Make room (etcdctl defrag, then etcdctl alarm disarm), or raise --quota-backend-bytes",
      cause: refusal,
    });
  }
  return new JournalHalt("preflight", {
    what: `etcd does not let ${user ? `user "${user.name}"` : "us"} read ${prefix}`,
    why: refusal.message,
    todo: "Name user and password in the URL, and grant them readwrite on this prefix",
    cause: refusal,
  });
}

/** A transaction of that size that does nothing: its condition never holds. */
async function checkRequestSize(client: EtcdClient, bytes: number): Promise<void> {
  const key = `${client.place.prefix}journal`;
  const never = valueIs(key, "<", "");
  const ask = txn({ compare: [never], success: [opPut(key, Buffer.alloc(bytes))] });
  try {
    await client.call(methods.txn, ask, { limitMs: largeMs, linear: "write" });
  } catch (error) {
    if (!(error instanceof EtcdRefusal)) throw error;
    if (error.kind === "no_space") return; // It holds what it holds; usage says so.
    throw new JournalHalt("preflight", {
      what: `etcd does not take a request of ${bytes} bytes below ${client.place.prefix}`,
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

/** How full etcd may be said to be: halts where it tells this user neither that nor its quota. */
async function findQuota(client: EtcdClient, { status, connection }: Dialled) {
  if (status.quota > 0) return status.quota;
  const isHidden = status.leader === hiddenLeader;
  const metrics = await readMetrics(connection.endpoint, client.place).catch((error: unknown) => {
    if (isHidden) throw error;
    return undefined;
  });
  if (isHidden && metrics?.bytesInUse === undefined) {
    throw new JournalHalt("preflight", {
      what: "etcd does not tell this user how full it is",
      why: "submits must be refused before etcd's quota is used up (its status and /metrics are closed)",
      todo: "Let this host read /metrics of the client port, or grant the user the role root",
    });
  }
  return metrics?.quota;
}

function numbersOf(version: string): number[] {
  return version.split(/[.-]/).map(Number);
}

function older(one: string, other: string): number {
  const [left, right] = [numbersOf(one), numbersOf(other)];
  const at = left.findIndex((part, place) => part !== right[place]);
  return at === -1 ? 0 : (left[at] ?? 0) - (right[at] ?? 0);
}
