// Decides which blobs a backup must contain: those that names, schedules and unfinished jobs need. The blobs of
// ended jobs can be far larger than any one disk, so a backup has only the newest of them.

import { bytesPerUse } from "../../core/columns.ts";
import { readersOfResults } from "../../core/commands/free-results.ts";
import { unuse } from "../../core/marks/payload-uses.ts";
import { blobUsers, isBlob } from "../../core/data/users.ts";
import type { State } from "../../core/state.ts";
import { sumPayload } from "../../core/sums.ts";

/** The blobs that a backup may leave out, oldest first. */
export function optionalBlobs(state: State): Set<string> {
  const out = new Set([...state.payloads.keys()].filter((hash) => isBlob(state, hash)));
  for (const { payloads } of state.names.values()) for (const hash of payloads) out.delete(hash);
  for (const { settings } of state.schedules.values()) {
    for (const hash of settings.input.payloads) out.delete(hash);
  }
  const readers = readersOfResults(state);
  for (const { id, endedWall, uses } of blobUsers(state)) {
    if (endedWall === 0 || readers.has(id)) for (const [hash] of uses) out.delete(hash);
  }
  return out;
}

/** Frees the blobs that a backup has left out. Otherwise the restored cluster would wait for them to return. */
export function freeLeftOut(state: State, isRestored: (hash: string) => boolean): void {
  const out = optionalBlobs(state);
  const free = (hash: string, uses: number): boolean => {
    if (!out.has(hash) || isRestored(hash)) return false;
    unuse(state, hash, uses);
    state.bytes -= bytesPerUse;
    return true;
  };
  for (const job of state.jobs.values()) {
    for (const [hash, uses] of job.payloads) {
      if (free(hash, uses) && job.payloads.delete(hash)) sumPayload(job, hash, uses, -1);
    }
  }
  for (const [number, kept] of state.kept) {
    state.kept.set(number, { ...kept, uses: kept.uses.filter((use) => !free(...use)) });
  }
}
