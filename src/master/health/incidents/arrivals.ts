// Reads what the timeline does not keep of an election: the incarnation, and the silence before it.
//
// The master reads these two batches itself, once, and rebuilds no state. The point-in-time process has the lowest
// priority, so on an overloaded machine the list would be late just when it is needed.

import { levelOf } from "../../../core/masters/level-table.ts";
import { decodeBatch } from "../../../journal/batch.ts";
import { StoreError } from "../../storage/store-error.ts";
import type { History, HistoryRecord } from "../../storage/history/history.ts";
import { decodeEntries } from "../../deciding/state-machine/codec.ts";

/** A batch in which a master was elected or joined. */
export interface Arrival {
  readonly index: number;
  /** The incarnation of each master that arrived in it. */
  readonly incarnations: Readonly<Record<string, string>>;
  /** When the batch before it was made, or null if the history lacks that one. */
  readonly wallBefore: number | null;
  /** The master before it may have run a version that does not resign when it is the only one. */
  readonly followsOld: boolean;
  /** A master that arrived in it runs such a version. */
  readonly isOld: boolean;
}

/** The history may reach back to masters below this level, which recorded no alerts. */
const alertsLevel = levelOf("troubleSet");

type Batches = Pick<History, "read">;

/** Returns undefined if the history lacks the batch. */
export async function readArrival(history: Batches, index: number): Promise<Arrival | undefined> {
  const both = await recordsOf(history, index - 1, index);
  const record = both[1] ?? (await recordsOf(history, index, index))[0];
  if (!record) return undefined;
  const batch = decodeBatch(record.bytes);
  const entries = decodeEntries(batch.bytes, batch.format);
  const masters = entries.filter((one) => one.kind === "elected" || one.kind === "masterJoined");
  // The first election after an upgrade raises the feature level.
  const isUpgrade = entries.some((one) => one.kind === "featureLevel" && one.level === alertsLevel);
  const isOld = masters.some(({ levels }) => (levels?.[1] ?? 1) < alertsLevel);
  return {
    index,
    incarnations: Object.fromEntries(masters.map(({ id, incarnation }) => [id, incarnation])),
    wallBefore: both[0]?.wall ?? null,
    followsOld: isUpgrade || isOld,
    isOld,
  };
}

async function recordsOf(history: Batches, from: number, to: number): Promise<HistoryRecord[]> {
  const records: HistoryRecord[] = [];
  try {
    for await (const record of history.read(from, to)) records.push(record);
  } catch (error) {
    // The list can do without a batch that is gone or damaged.
    if (!(error instanceof StoreError)) throw error;
  }
  return records;
}
