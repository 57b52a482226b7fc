// Creates a journal that starts at a later index, for a move from SQLite (M3). Earlier indexes count as
// trimmed.

import { headOf } from "../chain.ts";
import type { StoredBatch } from "../journal.ts";
import type { EtcdClient } from "./client.ts";
import { encodeHead, encodeId, encodeSlot, JournalKeys } from "./keys.ts";
import { isAbsent, methods, opPut, opRange, txn, txnAnswer } from "./messages.ts";

/** Whether no key is stored under the prefix. */
export async function isPrefixEmpty(client: EtcdClient): Promise<boolean> {
  const [key, end] = new JournalKeys(client.config.prefix).all;
  const query = txn({ success: [opRange({ key, end, keysOnly: true, limit: 1 })] });
  const { ranges } = txnAnswer(await client.call(methods.txn, query, { linear: "read" }));
  return ranges.every(({ values }) => values.length === 0);
}

/**
 * Writes the journal's id and its first batch in one transaction. A repeat changes nothing, however far the
 * journal has grown since. Returns false if the prefix holds anything else.
 */
export async function beginEtcdJournal(client: EtcdClient, first: StoredBatch): Promise<boolean> {
  const keys = new JournalKeys(client.config.prefix);
  const begin = txn({
    compare: [isAbsent(...keys.all)],
    success: [
      opPut(keys.journal, encodeId(first.journalId)),
      opPut(keys.begun, first.hash),
      opPut(keys.batch(first.index), encodeSlot({ ...first, bytes: first.encoded })),
      opPut(keys.head, encodeHead(headOf(first))),
    ],
    failure: [opRange({ key: keys.begun })],
  });
  const answer = txnAnswer(await client.call(methods.txn, begin, { linear: "write" }));
  return answer.succeeded || answer.ranges[0]?.values[0]?.value.toString() === first.hash;
}
