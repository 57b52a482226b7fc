// Keeps requests from waiting for a journal that is known to fail, which would hide the cause until they time out.
// The error handler adds that cause to these errors.

import { onInterval } from "../../../lib/deadline.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { freshLeader, journalFailure } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";

const pollMs = 500;

/**
 * Refuses a change that would wait for a rebuild or an election, neither of which can end while the server refuses
 * this master. @throws SkeinError `stalled`
 */
export function checkNotRefused(master: Master): void {
  const { loop, journal } = master;
  const wouldWait = loop.rebuilding || (!loop.leads && !freshLeader(master));
  if (wouldWait && journal.warnings?.some(({ kind }) => kind === "refused")) throw stalled();
}

/** For the routes that diagnose a cluster. Their reads wait until the state is durable. @throws SkeinError `stalled` */
export function unlessJournalFails<T>(
  master: Pick<Master, "journal" | "loop" | "clock">,
  read: Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = onInterval(master.clock, pollMs, () => {
      if (!journalFailure(master)) return;
      cancel();
      reject(stalled());
    });
    read.then(resolve, reject).finally(cancel);
  });
}

function stalled(): SkeinError {
  return new SkeinError("stalled", "No work is being accepted or started.");
}
