// Checks which stored data would be left on other machines when the masters of one data directory continue alone (M3).
// The journal does not record where a blob is, only which workers hold blobs at all (B14). A blob that is not on this
// machine is therefore accepted if a running worker may have it, and refused if only other masters or stopped workers can
// have it.

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { mayHoldData } from "../../../core/data/holders.ts";
import { isAway } from "../../../core/workers/worker.ts";
import type { State } from "../../../core/state.ts";
import type { Log } from "../../../lib/log.ts";
import { mastersDir } from "../../../locations/master-addresses.ts";
import { listBlobFiles } from "../../../payloads/blobs/blob-files.ts";
import { openPayloadStore } from "../../../payloads/payload-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { namePattern } from "../../../protocol/ids.ts";
import { listed } from "../../../text/format.ts";

export interface StoredOptions {
  readonly dataDir: string;
  /** The master that stays. */
  readonly master: string;
  /** Accepts the move even if this machine lacks stored values. */
  readonly force?: boolean | undefined;
  readonly log: Log;
}

const orForce = "If they are permanently gone, add --force.";

/** Returns the number of needed blobs that are not on this machine. @throws SkeinError `conflict` */
export async function checkStored(state: State, options: StoredOptions): Promise<number> {
  const { dataDir, master, force, log } = options;
  const store = await openPayloadStore({ dir: join(mastersDir(dataDir), master, "payloads"), log });
  const own = await ownWorkers(join(dataDir, "workers"));
  let [values, blobs] = [0, 0];
  for (const [hash, { copies, uses }] of state.payloads) {
    if (store.has(hash)) continue;
    if (copies === undefined) values++;
    else if (uses > 0 && !own.hashes.has(hash)) blobs++;
  }
  if (force) {
    if (values > 0)
      log.warn("some stored values remain only on the other masters", { count: values });
    return blobs;
  }
  const holders = [...state.workers.values()].filter(
    (worker) => mayHoldData(state, worker) && !own.ids.includes(worker.info.id),
  );
  // A new value is on two masters, and this one may not have been among them.
  const withMasters = values + (holders.length === 0 ? blobs : 0);
  if (withMasters > 0) {
    const message = `This machine is missing ${withMasters} of the stored inputs, results, files and bundles.`;
    const hint = `Run it alongside the other masters for a minute so that it can copy them. ${orForce}`;
    throw new SkeinError("conflict", message, { hint });
  }
  const stopped = holders.filter(isAway).map(({ info }) => info.id);
  if (blobs === 0 || stopped.length === 0) return blobs;
  const message = `This machine is missing ${blobs} of the required blobs, and the last copies may be on stopped workers: ${listed(stopped)}.`;
  const hint = `Restart the masters and those workers, and run \`skein worker drain ID --wait\` for each worker that you are removing. ${orForce}`;
  throw new SkeinError("conflict", message, { hint });
}

async function ownWorkers(dir: string): Promise<{ ids: string[]; hashes: Set<string> }> {
  // The folder is missing until the first worker starts.
  const ids = (await readdir(dir).catch(() => [])).filter((name) => namePattern.test(name));
  // A worker that keeps no blobs has no folder for them.
  const lists = ids.map((id) => listBlobFiles(join(dir, id, "blobs")).catch(() => []));
  return { ids, hashes: new Set((await Promise.all(lists)).flat().map(({ hash }) => hash)) };
}
