// Connects the store to the other parts of a master.

import { present } from "../../core/invariants.ts";
import { StoredPayloads } from "../masters/payloads/stored-payloads.ts";
import { Store } from "../storage/store/store.ts";
import type { Master, Stores } from "./parts.ts";

interface StoreWiring extends Pick<Master, "loop" | "log" | "clock"> {
  readonly stores: Stores;
  readonly parts: () => Master;
}

export function wireStore({ stores, loop, log, parts, clock }: StoreWiring): Store | undefined {
  const { objects, retentionClock, trashMs } = stores;
  if (!objects.database && !objects.bucket) return undefined;
  return new Store({
    clock,
    retentionClock,
    log,
    loop,
    objects,
    graceMs: trashMs,
    checkpointKeys: async () => (await stores.checkpoints?.keys()) ?? [],
    refill: (hash) => parts().copies.secure([hash]),
    struck: (hash) => parts().blobs.term?.recheck(hash),
  });
}

export function storedPayloads({
  stores,
  loop,
  log,
  parts,
}: StoreWiring): StoredPayloads | undefined {
  const { objects, payloads } = stores;
  if (!objects.database && !objects.bucket) return undefined;
  return new StoredPayloads({
    loop,
    log,
    payloads,
    store: () => present(parts().store, "the store"),
    keepsAll: objects.database !== undefined,
    isBlob: (hash) => parts().blobs.isBlob(hash),
  });
}
