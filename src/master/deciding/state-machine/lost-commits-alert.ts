// Builds the alert for lost commits, whether a witness reports them (X30) or an election finds a different storage (X35).

import type { Entry } from "../../../core/entry.ts";
import { changedParts, storageEntries } from "../../../core/masters/storage.ts";
import type { Election, State } from "../../../core/state.ts";
import { lostCommitsAlert, type RecordedAlert } from "../../../core/alerts/alert.ts";
import type { FactsOf } from "../../../protocol/model/alerts.ts";
import type { StorageIdentity } from "../../../protocol/model/cluster.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { lostCommitsHint } from "../../../display/lost-commits-text.ts";

const copied = "the data directory was copied, restored or moved to another disk";

/**
 * The cause, by the part of the storage's identity that has changed. One event can change several parts, so the first
 * match is used.
 */
const causes: Readonly<Record<string, string>> = {
  system: "the database was restored, migrated or upgraded into another PostgreSQL server",
  database: "the database was replaced with a copy or restored from a dump",
  row: "Skein's tables were restored from a dump, rewritten or taken over",
  branch: "the database was branched or restored to an earlier time",
  timeline:
    "the database was recovered to an earlier time, or a replica was promoted and no leader stayed in office",
  inode: copied,
  birth: copied,
  etcd: "etcd was restored from a snapshot, or replaced with another cluster",
};

/** The span runs from the last batch that survived to the fork, so it is the same for every witness. */
export function alertOfLostCommits(
  { elections }: State,
  fork: Election,
  { witness, leader }: Pick<FactsOf["BatchesLost"], "witness" | "leader">,
  since: number,
): RecordedAlert {
  const fromWall = elections[elections.indexOf(fork) - 1]?.lastWall;
  const span = { ...(fromWall !== undefined && { fromWall }), untilWall: fork.wall ?? since };
  const verdict = `were lost: the journal was replaced with an older copy, and ${witness} has seen newer batches`;
  return alertAt(fork.index, verdict, { witness, leader, ...span }, since);
}

/**
 * The entries that end the batch of the next election. The record of lost commits shares that batch with the new
 * identity, so no crash can separate them, and it precedes every decision of the term.
 */
export function entriesOfStorage(
  state: Pick<State, "storage" | "featureLevel" | "index" | "wall">,
  found: StorageIdentity,
  wall: number,
): Entry[] {
  const changed = changedParts(state, found);
  if (changed.length === 0) return storageEntries(state, found);
  const [, cause = "the journal's storage was replaced with a copy"] =
    Object.entries(causes).find(([part]) => changed.includes(part)) ?? [];
  const facts = { witness: "the storage", leader: "", fromWall: state.wall, untilWall: wall };
  const alert = alertAt(state.index + 1, `may have been lost: ${cause}`, facts, wall);
  return [...storageEntries(state, found), { kind: "troubleSet", v: 2, ...alert, until: null }];
}

function alertAt(
  batch: number,
  verdict: string,
  facts: FactsOf["BatchesLost"],
  since: number,
): RecordedAlert {
  const { fromWall, untilWall } = facts;
  const end = sentenceTime(Math.ceil(untilWall / 1_000) * 1_000);
  const span =
    fromWall === undefined ? `before ${end}` : `between ${sentenceTime(fromWall)} and ${end}`;
  const [text, hint] = [`Changes made ${span} ${verdict}.`, lostCommitsHint];
  return { name: lostCommitsAlert, about: String(batch), level: "bad", text, hint, facts, since };
}
