// Connects the store to the other parts of a master.

import { present } from "../../core/invariants.ts";
import type { State } from "../../core/state.ts";
import { systemClock } from "../../lib/clock.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { StoredPayloads } from "../masters/payloads/stored-payloads.ts";
import { Store } from "../storage/store/store.ts";
import type { Master, Stores } from "./parts.ts";

interface StoreWiring extends Pick<Master, "loop" | "log"> {
  readonly stores: Stores;
  readonly parts: () => Master;
}

export function wireStore({ stores, loop, log, parts }: StoreWiring): Store | undefined {
  const { objects, retentionClock, trashMs } = stores;
  if (!objects.database && !objects.bucket) return undefined;
  return new Store({
    clock: systemClock,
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

/** A master without the cluster's bucket would take its objects for lost. So it does not start, or halts (O8). */
export function checkBucket({ store }: State, { objects }: Stores): SkeinError | undefined {
  if (store.bucket === null || store.bucket === objects.bucket?.address) return undefined;
  const own = objects.bucket ? `was given ${objects.bucket.address}` : "has no --store";
  const message = `The cluster keeps data in ${store.bucket}, but this master ${own}.`;
  return new SkeinError("usage", message, {
    hint: "Give every master that bucket, with --store or SKEIN_STORE.",
  });
}
