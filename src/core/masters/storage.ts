// Records which storage holds the journal, so that a copy of it is not taken for the original (X35).

import type { StorageIdentity } from "../../protocol/model/cluster.ts";
import type { StorageSeen } from "../entry.ts";
import type { Answer } from "../refusal.ts";
import type { State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { mayWrite } from "./level-table.ts";

/**
 * The parts of the identity that differ from the recorded identity. A part that either side lacks is ignored, because a
 * server may hide it or begin to expose it. Engines share no parts, so moving the journal to another engine changes
 * none.
 */
export function changedParts({ storage }: Pick<State, "storage">, found: StorageIdentity) {
  return Object.keys(found).filter((part) => (storage?.[part] ?? found[part]) !== found[part]);
}

/** The entry that records this identity, unless the state has it or a master could not read the entry. */
export function storageEntries(
  state: Pick<State, "storage" | "featureLevel">,
  identity: StorageIdentity,
): StorageSeen[] {
  const recorded = state.storage ?? {};
  const isRecorded = Object.keys({ ...recorded, ...identity }).every(
    (part) => recorded[part] === identity[part],
  );
  if (isRecorded || !mayWrite(state, "storageSeen")) return [];
  return [{ kind: "storageSeen", v: 1, identity }];
}

export interface VouchForStorageRequest {
  readonly kind: "vouchForStorage";
  /** The term in which the leader began to read the identity. */
  readonly term: number;
  readonly identity: StorageIdentity;
}

/**
 * Records an identity without a commit loss. The journal accepts this batch only after the leader's previous one, so the
 * storage then has everything that this leader has acknowledged.
 */
export function vouchForStorage(turn: Turn, { term, identity }: VouchForStorageRequest): Answer {
  if (term === turn.state.term)
    for (const entry of storageEntries(turn.state, identity)) emit(turn, entry);
  return { ok: true };
}

export function applyStorageSeen(state: State, { identity }: StorageSeen): void {
  state.storage = identity;
}
