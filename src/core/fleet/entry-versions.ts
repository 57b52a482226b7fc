// Says which entries this build understands. Masters of different versions share a journal during an upgrade.

import type { EntryKind } from "../entry.ts";

/** The version of each kind that this build can read (L11). */
const versions: Readonly<Record<EntryKind, number>> = {
  elected: 1,
  renewed: 1,
  resigned: 1,
  masterJoined: 1,
  masterLeft: 1,
  featureLevel: 1,
  digest: 1,
  jobCreated: 4,
  childAdded: 1,
  claimed: 1,
  lent: 1,
  startedOver: 1,
  childrenLeft: 1,
  asking: 1,
  answered: 1,
  keyNoted: 1,
  partAdded: 2,
  jobClosed: 1,
  jobStopping: 1,
  swept: 1,
  woken: 1,
  retired: 1,
  forgotten: 1,
  assigned: 1,
  outcomes: 2,
  attemptFailed: 2,
  released: 1,
  unassigned: 1,
  reported: 1,
  workerRegistered: 1,
  workerChanged: 1,
  workerLost: 1,
  workerForgotten: 1,
  braked: 1,
  reserved: 1,
  tokenMade: 1,
  tokenEnded: 1,
  keyed: 1,
  asked: 1,
  moved: 1,
  nameSet: 1,
  resultsFreed: 1,
  serviceSet: 1,
  replicaChanged: 1,
  queueSet: 2,
  keysForgotten: 2,
  payloadsFreed: 1,
  snapshotTaken: 1,
  trimmed: 1,
};

/** Whether this build understands an entry. An entry that it does not understand must never be skipped. */
export function canRead({ kind, v }: { readonly kind: string; readonly v: number }): boolean {
  return Object.hasOwn(versions, kind) && v <= versions[kind as EntryKind];
}
