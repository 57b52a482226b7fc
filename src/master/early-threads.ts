// Starts the threads of a master's stores, so that they load while the main thread loads the master's code.
// This file must import next to nothing.

import { startThreadsEarly } from "../lib/thread.ts";

/** Dispose of the result once the master has started. A master on etcd or PostgreSQL leaves the journal's thread unused. */
export function startStoreThreads(): AsyncDisposable {
  return startThreadsEarly({
    journal: new URL("../journal/sqlite/journal-thread.ts", import.meta.url),
    archive: new URL("./storage/archive/sqlite/archive-thread.ts", import.meta.url),
  });
}
