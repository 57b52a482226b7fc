// Classifies etcd's errors by gRPC status code and message.
//
// - `EtcdRefusal` is a definite refusal. Its `kind` determines whether anything may have been stored.
// - A call that ends without a definite response is `EngineUnavailable`. etcd may have applied it.

import { JournalHalt } from "../halt.ts";
import { EngineUnavailable } from "../unavailable.ts";

export type RefusalKind =
  /** The quota is exceeded. The write that crossed it was stored, so read to find out. */
  | "no_space"
  /** Larger than `--max-request-bytes`. Nothing was stored. */
  | "too_large"
  /** The user may not do this. Nothing was stored. */
  | "forbidden"
  /** The token is missing, expired, or older than a change of users. Nothing was stored. */
  | "token"
  /** Authentication is disabled, so no login is needed. */
  | "no_users"
  /** The revision is already compacted or does not exist yet. */
  | "compacted"
  /** Any other refusal. The write may have been stored. */
  | "other";

export class EtcdRefusal extends Error {
  override readonly name = "EtcdRefusal";
  readonly kind: RefusalKind;
  /** The gRPC status code. */
  readonly code: number;

  constructor(code: number, message: string) {
    super(`etcd rejected the request: ${message} (code ${code})`);
    this.code = code;
    this.kind = kindOf(code, message);
  }
}

/** Codes that leave the outcome open: cancelled, unknown, deadline, aborted, internal, unavailable. */
const transient: ReadonlySet<number> = new Set([1, 2, 4, 10, 13, 14]);
const dataLoss = 15;

export function etcdError(code: number, message: string): Error {
  if (code === dataLoss) return corruptCluster(message);
  const busy = code === 8 && /too many requests/.test(message);
  if (transient.has(code) || busy) {
    return new EngineUnavailable(`etcd did not complete the request: ${message} (code ${code})`);
  }
  return new EtcdRefusal(code, message);
}

function kindOf(code: number, message: string): RefusalKind {
  if (/database space exceeded/.test(message)) return "no_space";
  if (/request is too large|larger than max/.test(message)) return "too_large";
  if (code === 16 || /invalid auth token|auth store is old|user name is empty/.test(message)) {
    return "token";
  }
  if (/authentication is not enabled/.test(message)) return "no_users";
  if (code === 7 || /authentication failed/.test(message)) return "forbidden";
  return code === 11 ? "compacted" : "other";
}

export function corruptCluster(message: string): JournalHalt {
  return new JournalHalt("corrupt", {
    what: `etcd reports inconsistent data across its members (${message})`,
    why: "its responses would differ between members",
    todo: "Find the inconsistent member (etcdctl endpoint hashkv), replace it, then restart",
  });
}
