// The index of the objects in the store, and the entries that change it. The journal is the store's only index (O1), so
// the journal's fencing resolves every race between two leaders.

import type { PayloadHash } from "../../protocol/ids.ts";

export const storeLocations = ["database", "bucket"] as const;
export type StoreLocation = (typeof storeLocations)[number];

export interface StoredObject {
  readonly place: StoreLocation;
  /** `JOURNAL-ID/HASH-RANDOM`. A key is never used twice, so a late delete harms nothing. */
  readonly key: string;
  readonly size: number;
}

export interface StoreList {
  /** The address of the bucket, once a leader has had one. */
  bucket: string | null;
  readonly objects: Map<PayloadHash, StoredObject>;
  /** Key → the cluster time at which it was discarded, oldest first. No key returns from here. */
  readonly trash: Readonly<Record<StoreLocation, Map<string, number>>>;
  /** The size of the objects in each location. */
  readonly bytes: Record<StoreLocation, number>;
  /** The sum of the hashes of all objects and of the trash, so that no digest walks through them. */
  sum: number;
}

export type StoreEntry = { readonly v: 1 } & (
  | ({ readonly kind: "objectStored"; readonly hash: PayloadHash } & StoredObject)
  // The payloads were freed, or their objects are missing or damaged. Their keys go to the trash.
  | { readonly kind: "objectsStruck"; readonly hashes: readonly PayloadHash[] }
  | ({ readonly kind: "objectsTrashed" } & Keys)
  | ({ readonly kind: "objectsDeleted" } & Keys)
  | { readonly kind: "bucketSet"; readonly address: string }
);

export interface Keys {
  readonly place: StoreLocation;
  readonly keys: readonly string[];
}

export function createStoreList(): StoreList {
  const trash = { database: new Map(), bucket: new Map() };
  return { bucket: null, objects: new Map(), trash, bytes: { database: 0, bucket: 0 }, sum: 0 };
}

export function isStoreUsed({ bucket, objects, trash }: StoreList): boolean {
  return bucket !== null || objects.size + trash.database.size + trash.bucket.size > 0;
}

export function objectKey(journalId: string, hash: string, random: string): string {
  return `${journalId}/${hash}-${random}`;
}

export function hashOfKey(key: string): string {
  return key.slice(key.indexOf("/") + 1, key.lastIndexOf("-"));
}

/** Whether this key holds a payload. */
export function isListed({ objects }: StoreList, key: string): boolean {
  return objects.get(hashOfKey(key))?.key === key;
}
