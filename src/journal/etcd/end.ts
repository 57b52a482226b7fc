// Ends a journal in etcd permanently, because it continues in SQLite (M3).
//
// Every call of every version compares the key that holds the journal's id. So one write to that key stops running
// masters, and prevents new ones from starting. The batches are not deleted.

import { JournalHalt } from "../halt.ts";
import type { EncodedBatch } from "../journal.ts";
import type { EtcdClient } from "./client.ts";
import { encodeId, JournalKeys } from "./keys.ts";
import { methods, opPut, opRange, txn, txnAnswer, valueIs } from "./messages.ts";

export interface EtcdEnd {
  /** The master whose data directory has the journal now. */
  readonly master: string;
  /** The first batch in SQLite. */
  readonly index: number;
  readonly hash: string;
}

/** Ends the journal if `first` continues its head, and returns false if it does not. */
export async function endEtcdJournal(
  client: EtcdClient,
  first: EncodedBatch,
  master: string,
): Promise<boolean> {
  const keys = new JournalKeys(client.config.prefix);
  const end = txn({
    compare: [...keys.fence(first), valueIs(keys.journal, "=", encodeId(first.journalId))],
    success: [opPut(keys.journal, `skein moved 1 ${master} ${first.index} ${first.hash}`)],
  });
  return txnAnswer(await client.call(methods.txn, end, { linear: "write" })).succeeded;
}

/** Returns "open" if the journal takes batches, and undefined if the prefix has none. */
export async function endOfEtcdJournal(client: EtcdClient): Promise<EtcdEnd | "open" | undefined> {
  const query = txn({ success: [opRange({ key: new JournalKeys(client.config.prefix).journal })] });
  const { ranges } = txnAnswer(await client.call(methods.txn, query, { linear: "read" }));
  const mark = ranges[0]?.values[0]?.value;
  return mark && (decodeEnd(mark) ?? "open");
}

/** Takes the value of the key that holds the journal's id. @throws JournalHalt if the journal has ended */
export function checkNotEnded(mark: Buffer): void {
  const end = decodeEnd(mark);
  if (end) throw movedToSqlite(end);
}

export function movedToSqlite({ master }: EtcdEnd): JournalHalt {
  return new JournalHalt("preflight", {
    what: "the journal in etcd is closed",
    why: `it has moved to SQLite on the machine of master ${master}`,
    todo: "If that is this machine, rerun `skein journal move sqlite`. Other machines can no longer run a master: see docs/reference/etcd.md#move-back-to-sqlite",
  });
}

function decodeEnd(mark: Buffer): EtcdEnd | undefined {
  const [, master, index, hash] = /^skein moved 1 (\S+) (\d+) (\w+)$/.exec(mark.toString()) ?? [];
  return master && hash ? { master, index: Number(index), hash } : undefined;
}
