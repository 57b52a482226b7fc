// Encodes and decodes the messages of etcd's gRPC API that Skein uses.

import { createRequire } from "node:module";
import type { Root, Type } from "protobufjs";

/** The field numbers are those of etcd's rpc.proto and kv.proto, which are the same from 3.4 on. */
const schema = `
  syntax = "proto3";

  message RangeRequest { bytes key = 1; bytes range_end = 2; int64 limit = 3; bool keys_only = 8; }
  message PutRequest { bytes key = 1; bytes value = 2; }
  message DeleteRangeRequest { bytes key = 1; bytes range_end = 2; }
  message RequestOp { RangeRequest range = 1; PutRequest put = 2; DeleteRangeRequest delete_range = 3; }
  message Compare {
    enum Result { EQUAL = 0; GREATER = 1; LESS = 2; }
    enum Target { VERSION = 0; CREATE = 1; VALUE = 3; }
    Result result = 1; Target target = 2; bytes key = 3; bytes value = 7; bytes range_end = 64;
  }
  message TxnRequest { repeated Compare compare = 1; repeated RequestOp success = 2; repeated RequestOp failure = 3; }
  message CompactionRequest { int64 revision = 1; bool physical = 2; }
  message WatchCreateRequest {
    enum Filter { NOPUT = 0; NODELETE = 1; }
    bytes key = 1; repeated Filter filters = 5;
  }
  message WatchRequest { WatchCreateRequest create = 1; }
  message AuthenticateRequest { string name = 1; string password = 2; }

  message Header { uint64 cluster_id = 1; uint64 member_id = 2; int64 revision = 3; }
  message AnyResponse { Header header = 1; }
  message KeyValue { bytes key = 1; bytes value = 5; }
  message RangeResponse { repeated KeyValue kvs = 2; }
  message ResponseOp { RangeResponse range = 1; }
  message TxnResponse { Header header = 1; bool succeeded = 2; repeated ResponseOp responses = 3; }
  message StatusResponse {
    Header header = 1; string version = 2; int64 db_size = 3; uint64 leader = 4; repeated string errors = 8;
    int64 db_size_in_use = 9; bool is_learner = 10; int64 db_size_quota = 12;
  }
  message Member { bool is_learner = 5; }
  message MemberListResponse { repeated Member members = 2; }
  message AuthenticateResponse { string token = 2; }
  message WatchResponse { bool canceled = 4; string cancel_reason = 6; }`;

/** A response as it is decoded. An absent message is null, and any other absent field is zero or empty. */
export interface Responses {
  readonly AnyResponse: {
    readonly header: Readonly<Record<"clusterId" | "memberId" | "revision", bigint>> | null;
  };
  readonly TxnResponse: Responses["AnyResponse"] & {
    readonly succeeded: boolean;
    readonly responses: readonly {
      readonly range: { readonly kvs: readonly Readonly<Record<"key" | "value", Buffer>>[] } | null;
    }[];
  };
  readonly StatusResponse: Responses["AnyResponse"] & {
    readonly version: string;
    readonly dbSize: bigint;
    readonly leader: bigint;
    readonly errors: readonly string[];
    readonly dbSizeInUse: bigint;
    readonly isLearner: boolean;
    readonly dbSizeQuota: bigint;
  };
  readonly MemberListResponse: { readonly members: readonly { readonly isLearner: boolean }[] };
  readonly AuthenticateResponse: { readonly token: string };
  readonly WatchResponse: { readonly canceled: boolean; readonly cancelReason: string };
}

/** A field of type `bytes` must be given as bytes, because the library reads a string as base64. */
export function encode(name: `${string}Request`, request: object): Buffer {
  const type = typeNamed(name);
  const bytes = type.encode(type.fromObject(request)).finish();
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Throws if the bytes are malformed. The fields of type `bytes` are views of them. */
export function decode<Name extends keyof Responses>(name: Name, bytes: Buffer): Responses[Name] {
  const type = typeNamed(name);
  // The library derives no static types from a schema.
  return type.toObject(type.decode(bytes), { defaults: true, longs: BigInt }) as Responses[Name];
}

const require = createRequire(import.meta.url);
let root: Root | undefined;

/** Every master imports this file, but only one on etcd should pay for loading the library. */
function typeNamed(name: string): Type {
  root ??= (require("protobufjs") as typeof import("protobufjs")).parse(schema).root;
  return root.lookupType(name);
}
