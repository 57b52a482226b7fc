// The link pools of a process. Each request has its own token, so all producers, clients and attempts that trust an
// address in the same way share one pool to it.

import { tokenPrefix } from "../protocol/access/token.ts";
import { LinkPool } from "./link-pool.ts";
import { processRegistry } from "./process-registry.ts";

/** What a connection was verified against. */
export interface Trust {
  readonly pin?: string | undefined;
  readonly certificateFile?: string | undefined;
  readonly databaseId?: string | undefined;
}

/** `skein/worker` is a bundle with its own copy of this module. Raise the number when `LinkPool` changes its interface. */
const registryKey = Symbol.for("skein.link-pools.1");
const sharedMax = 256;

function sharedRegistry(): Map<string, LinkPool> {
  return processRegistry(registryKey, () => new Map());
}

export function poolKey(origin: string, authorization: string, trust: Trust = {}): string {
  const { pin, certificateFile = "", databaseId = "" } = trust;
  // A pin implies TLS, whatever the scheme says.
  if (pin !== undefined) return `${origin.slice(origin.indexOf(":"))} ${pin} ${databaseId}`;
  // A proxy must not see the cluster's own token (D5). So that token gets a separate pool, which dials only after an
  // offer in response to that token.
  const isOwn = origin.startsWith("https:") && !authorization.startsWith(`Bearer ${tokenPrefix}`);
  return `${origin} ${isOwn} ${certificateFile} ${databaseId}`;
}

export function sharedPool(key: string, origin: string): LinkPool {
  const shared = sharedRegistry();
  const known = shared.get(key);
  if (known) return known;
  // A forgotten pool closes its link after `unusedMsMax`.
  if (shared.size >= sharedMax) shared.clear();
  const pool = new LinkPool(origin);
  shared.set(key, pool);
  return pool;
}

/** The last user closes the pool. */
export function releasePool(key: string, pool: LinkPool): void {
  if (--pool.users > 0) return;
  pool.close();
  const shared = sharedRegistry();
  if (shared.get(key) === pool) shared.delete(key);
}
