// Checks that each batch continues the one before it. Engines run these checks when they read, and masters
// run them when they tail the journal.

import { JournalHalt } from "./halt.ts";
import type { EncodedBatch, Journal } from "./journal.ts";
import type { Head, StoredBatch } from "./journal.ts";

const restore = "Stop this master, save a copy of the file, and restore from another master";

/** Returns the journal's head after this batch is stored. */
export function headOf({ index, term, hash, batchId }: StoredBatch | EncodedBatch): Head {
  return { index, term, hash, batchId };
}

/** Throws unless `batch` is the one that follows `previous` in this journal. */
export function checkNext(journalId: string, previous: Head, batch: StoredBatch): void {
  if (batch.journalId !== journalId) throw foreignJournal(journalId, batch.journalId);
  if (batch.index !== previous.index + 1) throw gap(previous.index + 1, batch.index);
  if (batch.previousHash !== previous.hash) throw brokenChain(batch.index);
  if (batch.term < previous.term) {
    throw new JournalHalt("broken_chain", {
      what: `the batch at index ${batch.index} has term ${batch.term} after ${previous.term}`,
      why: "terms never decrease, so an old leader wrote past its fence",
      todo: restore,
    });
  }
}

/** Throws if the head that `append` found indicates a bug or damage rather than a lost race. */
export function checkExtends(journalId: string, head: Head, batch: EncodedBatch): void {
  if (batch.journalId !== journalId) throw foreignJournal(journalId, batch.journalId);
  if (head.index < batch.index - 1) throw headWentBack(head.index, batch.index - 1);
  const next = head.index === batch.index - 1 && head.term <= batch.term;
  if (next && head.hash !== batch.previousHash) throw brokenChain(batch.index);
}

export function checkExpected(expected: number, batch: EncodedBatch): void {
  if (batch.index !== expected + 1) {
    throw new TypeError(`a batch with index ${batch.index} cannot be appended after ${expected}`);
  }
}

/** Verifies a journal whose `readAfter` checks the chain. */
export async function verifyByReading(journal: Journal, from?: number): Promise<void> {
  const { index: end } = await journal.head();
  let last = Math.max((from ?? 1) - 1, await journal.trimmed());
  while (last < end) {
    try {
      const batches = await journal.readAfter(last);
      last = batches.at(-1)?.index ?? end;
    } catch (error) {
      // A trim overtook the verification. Continue at the new start of the journal.
      if (!(error instanceof JournalHalt) || error.kind !== "trimmed") throw error;
      last = await journal.trimmed();
    }
  }
}

export function gap(wanted: number, found: number | undefined): JournalHalt {
  return new JournalHalt("gap", {
    what: `index ${wanted} is missing from the journal`,
    why: found === undefined ? "it is below the head" : `index ${found} was found instead`,
    todo: restore,
  });
}

export function trimmedAway(wanted: number, trimmed: number): JournalHalt {
  return new JournalHalt("trimmed", {
    what: `index ${wanted} was trimmed`,
    why: `this journal begins at index ${trimmed + 1}`,
    todo: "Load a snapshot and continue from there",
  });
}

function brokenChain(index: number): JournalHalt {
  return new JournalHalt("broken_chain", {
    what: `the batch at index ${index} does not follow from index ${index - 1}`,
    why: "its previous-batch hash does not match the preceding batch",
    todo: restore,
  });
}

export function foreignJournal(own: string, found: string): JournalHalt {
  return new JournalHalt("foreign_journal", {
    what: `expected journal ${own} but found ${found}`,
    why: "batches from different journals must never be mixed",
    todo: "Point this master at its own journal, or at an empty one",
  });
}

export function headWentBack(found: number, seen: number): JournalHalt {
  return new JournalHalt("head_went_back", {
    what: `the journal ends at index ${found} but index ${seen} was seen earlier`,
    why: "acknowledged decisions are missing, possibly because an old copy was restored",
    todo: "Do not start workers against it; restore the newest copy of the journal",
  });
}
