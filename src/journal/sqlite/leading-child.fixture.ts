// A process that uses a SQLite journal like a leader until it is killed. It appends continuously, polls the
// usage, and prints each acknowledged index.

import { writeSync } from "node:fs";
import { nextBatch, withRetries } from "../batches.fixture.ts";
import { headOf } from "../chain.ts";
import { openSqliteJournal } from "../sqlite.ts";
import { EngineUnavailable } from "../unavailable.ts";

const journal = await openSqliteJournal({ path: process.argv[2] ?? "" });
setInterval(() => {
  journal.usage().catch((error: unknown) => {
    if (!(error instanceof EngineUnavailable)) throw error;
  });
}, 100);
let head = await withRetries(() => journal.head());
for (;;) {
  const batch = nextBatch(journal, head);
  const { kind } = await journal.append(head.index, batch);
  const stored = kind === "appended" || (await withRetries(() => journal.read(batch.index)));
  if (stored === undefined) continue;
  head = headOf(batch);
  writeSync(1, `${head.index} ${head.batchId}\n`);
}
