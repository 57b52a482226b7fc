// Builds the requests to etcd's gRPC API, and reads its responses.

import { decode, encode, type Responses } from "./protobuf.ts";

export const methods = {
  range: "/etcdserverpb.KV/Range",
  txn: "/etcdserverpb.KV/Txn",
  compact: "/etcdserverpb.KV/Compact",
  watch: "/etcdserverpb.Watch/Watch",
  status: "/etcdserverpb.Maintenance/Status",
  members: "/etcdserverpb.Cluster/MemberList",
  authenticate: "/etcdserverpb.Auth/Authenticate",
} as const;

export type Bytes = Uint8Array | string;

// ---- requests

export interface RangeAsk {
  readonly key: Bytes;
  /** The exclusive end of the range. Without it, only `key` is read. */
  readonly end?: Bytes;
  readonly limit?: number;
  readonly keysOnly?: boolean;
}

/** Linearizable: `serializable` is never set. */
export const range = (ask: RangeAsk): Buffer => encode("RangeRequest", rangeRequest(ask));

function rangeRequest({ key, end = "", limit = 0, keysOnly = false }: RangeAsk) {
  return { key: bytesOf(key), rangeEnd: bytesOf(end), limit, keysOnly };
}

export const opRange = (ask: RangeAsk) => ({ range: rangeRequest(ask) });
export const opPut = (key: Bytes, value: Bytes) => ({
  put: { key: bytesOf(key), value: bytesOf(value) },
});
export const opDelete = (key: Bytes, end: Bytes) => ({
  deleteRange: { key: bytesOf(key), rangeEnd: bytesOf(end) },
});
export type Operation = ReturnType<typeof opRange | typeof opPut | typeof opDelete>;

export interface Compare {
  readonly result: "EQUAL" | "GREATER" | "LESS";
  readonly target: "VALUE" | "CREATE";
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly rangeEnd?: Uint8Array;
}

const comparisons = { "=": "EQUAL", ">": "GREATER", "<": "LESS" } as const;

/** Holds if the key exists and its value satisfies the bytewise comparison. */
export function valueIs(key: Bytes, comparison: keyof typeof comparisons, value: Bytes): Compare {
  const result = comparisons[comparison];
  return { result, target: "VALUE", key: bytesOf(key), value: bytesOf(value) };
}

/** Holds if the key, or the range up to `end`, does not exist (its create revision is 0). */
export function isAbsent(key: Bytes, end: Bytes = ""): Compare {
  return { result: "EQUAL", target: "CREATE", key: bytesOf(key), rangeEnd: bytesOf(end) };
}

export interface TxnAsk {
  readonly compare?: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure?: readonly Operation[];
}

export const txn = (ask: TxnAsk): Buffer => encode("TxnRequest", ask);

/** Sets `physical`, so the member responds only after it has freed the space. */
export function compaction(revision: number): Buffer {
  return encode("CompactionRequest", { revision, physical: true });
}

/** Watches for puts, starting at the current revision. */
export function watchKey(key: Bytes): Buffer {
  return encode("WatchRequest", { create: { key: bytesOf(key), filters: ["NODELETE"] } });
}

export function credentials(name: string, password: string): Buffer {
  return encode("AuthenticateRequest", { name, password });
}

function bytesOf(value: Bytes): Uint8Array {
  return typeof value === "string" ? Buffer.from(value) : value;
}

// ---- responses

export interface Header {
  /** Hex. */
  readonly clusterId: string;
  readonly memberId: string;
  readonly revision: number;
}

/** Every etcd response starts with a header. */
export const headerOf = (answer: Buffer): Header => headerIn(decode("AnyResponse", answer));

function headerIn({ header }: Responses["AnyResponse"]): Header {
  const { clusterId = 0n, memberId = 0n, revision = 0n } = header ?? {};
  return {
    clusterId: clusterId.toString(16),
    memberId: memberId.toString(16),
    revision: Number(revision),
  };
}

export interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
}

export interface RangeAnswer {
  readonly values: readonly KeyValue[];
}

export interface TxnAnswer {
  readonly header: Header;
  /** Whether all compares held, so that `success` was done and not `failure`. */
  readonly succeeded: boolean;
  /** One result per operation, in order. It is empty for operations other than ranges. */
  readonly ranges: readonly RangeAnswer[];
}

export function txnAnswer(answer: Buffer): TxnAnswer {
  const response = decode("TxnResponse", answer);
  return {
    header: headerIn(response),
    succeeded: response.succeeded,
    ranges: response.responses.map((one) => ({ values: one.range?.kvs ?? [] })),
  };
}

export interface Status {
  readonly header: Header;
  readonly version: string;
  /** Member id of the leader as this member knows it; "0" if it knows none. */
  readonly leader: string;
  readonly isLearner: boolean;
  /** The size of the database file, including free pages. */
  readonly bytes: number;
  readonly bytesInUse: number;
  /** Reported since etcd 3.6. Older versions yield 0. */
  readonly quota: number;
  /** Alarms that are raised, and the lack of a leader. */
  readonly errors: readonly string[];
}

export function statusAnswer(answer: Buffer): Status {
  const status = decode("StatusResponse", answer);
  return {
    header: headerIn(status),
    version: status.version,
    leader: status.leader.toString(16),
    isLearner: status.isLearner,
    bytes: Number(status.dbSize),
    bytesInUse: Number(status.dbSizeInUse),
    quota: Number(status.dbSizeQuota),
    errors: status.errors,
  };
}

/** The number of voting members. */
export function membersAnswer(answer: Buffer): number {
  return decode("MemberListResponse", answer).members.filter(({ isLearner }) => !isLearner).length;
}

export const tokenAnswer = (answer: Buffer): string => decode("AuthenticateResponse", answer).token;

/** Returns the reason if etcd cancelled the watch. */
export function watchEnded(answer: Buffer): string | undefined {
  const { canceled, cancelReason } = decode("WatchResponse", answer);
  return canceled ? `etcd cancelled the watch: ${cancelReason}` : undefined;
}
