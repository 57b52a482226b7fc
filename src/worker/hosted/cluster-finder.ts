// The contract for finding the masters and the token of a hosted worker and its producer. There is one finder each for
// `url` (given-finder.ts), `data` (local-finder.ts) and `database` (database-finder.ts).
//
// A build also loads the module that creates a worker, and has no environment variables. So a finder does nothing
// before its first use.

import type { Transport } from "../../client/transport.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { nodeTransport, type NodeTransport } from "../../link/node-transport.ts";
import { parseToken } from "../../protocol/access/token.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import type { ClusterAccess, ClusterSource } from "./thread-wire.ts";

export interface ClusterFinder {
  readonly source: ClusterSource;
  /** Identifies the cluster if its addresses may change. It contains no secret. */
  readonly name?: string;
  /**
   * Returns the same object until an address, the token or the database's id changes.
   * @throws SkeinError `unreachable` if another call may succeed
   */
  find(): Promise<ClusterAccess>;
  /** Like `find`, for a worker that starts. It waits out transient errors until the worker closes. */
  reach(): Promise<ClusterAccess>;
  /** Called when all addresses of `failed` have failed. It reports errors as warnings, and never rejects. */
  relocate?(failed: ClusterAccess, isTokenUnknown: boolean): Promise<ClusterAccess | undefined>;
  /** The worker's thread has ended unexpectedly, so the next `reach` must not rely on `access`. */
  lost(access: ClusterAccess): void;
  /** The worker has closed, so only calls may keep the process alive from now on. */
  release?(): void;
  /** The transport for `worker.jobs`, if it needs more than `plainTransport`. */
  transportFor?(access: ClusterAccess): Transport;
  /** Sees each error of `worker.jobs`, and returns the one for the caller. */
  explain?(error: SkeinError, access: ClusterAccess): SkeinError;
}

export interface FinderHost {
  readonly warn: (message: string, error?: Error) => void;
  /** From then on, the launcher runs only when a call or a running job needs a master. */
  readonly closing: AbortSignal;
}

export function plainTransport(
  { token, databaseId }: ClusterAccess,
  onMismatch = () => {},
): NodeTransport {
  return nodeTransport(new Dialer({ pin: parseToken(token)?.pin }, { id: databaseId, onMismatch }));
}
