// The loop's ports in a real process: adapts the journal's promises to callbacks.

import { newBatchId } from "../../../journal/batch.ts";
import type { Journal, StoredBatch } from "../../../journal/journal.ts";
import { asError } from "../../../lib/as-error.ts";
import type { LoopPorts } from "./loop-ports.ts";

/** The ports that the journal provides. If the journal halts, so does the master (J5). */
export function journalPorts(
  journal: Journal,
  halt: (why: Error) => void,
): Pick<LoopPorts, "append" | "read" | "identify" | "newBatchId"> {
  return {
    append(expected, batch, done) {
      journal.append(expected, batch).then(done, halt);
    },
    read(index, done) {
      readOrTrimmed(journal, index).then(done, (error: unknown) => done(asError(error)));
    },
    identify(done) {
      if (!journal.identity) return done({});
      journal.identity().then(done, (error: unknown) => done(asError(error)));
    },
    newBatchId,
  };
}

/** Fetches the term of the journal's last batch, for a strong read. */
export function headTerm(journal: Journal, done: (term: number | Error) => void): void {
  void journal.head().then(
    ({ term }) => done(term),
    (error: unknown) => done(asError(error)),
  );
}

async function readOrTrimmed(
  journal: Journal,
  index: number,
): Promise<StoredBatch | undefined | "trimmed"> {
  const found = await journal.read(index);
  if (found) return found;
  return index <= (await journal.trimmed()) ? "trimmed" : undefined;
}
