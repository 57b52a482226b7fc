// Creates a journal that starts at a later index, for restoring a backup. Earlier indexes count as trimmed.

import { systemClock } from "../../lib/clock.ts";
import { JournalHalt } from "../halt.ts";
import type { EncodedBatch } from "../journal.ts";
import { callMs, closeThread, startJournalThread } from "./threads.ts";

/** Throws if the file already holds batches. */
export async function beginSqliteJournal(path: string, first: EncodedBatch): Promise<void> {
  const { journalId } = first;
  const ask = { path, journalId, bytesMax: undefined, unsafeSynchronous: undefined };
  const thread = startJournalThread("journal", systemClock);
  try {
    await thread.callWithin(callMs, "open", ask);
    if (await thread.callWithin(callMs, "begin", first)) return;
    throw new JournalHalt("preflight", {
      what: `cannot create a journal at ${path}`,
      why: "one already exists",
      todo: "Choose another directory; nothing was changed",
    });
  } finally {
    await closeThread(thread);
  }
}
