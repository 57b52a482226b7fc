// Finds the jobs that use stored payloads. The state has no index for this, because only interactive queries need it.

import type { JobNumber, PayloadHash } from "../../protocol/ids.ts";
import type { State } from "../state.ts";
import type { BlobFacts } from "./blob-facts.ts";

/** A job, retired or not, with the payloads that it uses. */
export interface PayloadUser {
  readonly job: JobNumber;
  /** Undefined for a retired job without blobs. The archive knows its id. */
  readonly id: string | undefined;
  /** 0 while the job has not ended. */
  readonly endedWall: number;
  readonly uses: Iterable<readonly [hash: PayloadHash, uses: number]>;
}

/** The jobs that read or return blobs. */
export function* blobUsers(state: State): Generator<PayloadUser & { readonly id: string }> {
  for (const [job, { id, endedWall, uses }] of state.kept) {
    if (id !== undefined) yield { job, id, endedWall, uses };
  }
  for (const { number, id, endedWall, payloads, data } of state.jobs.unpacked()) {
    if (data !== null) yield { job: number, id, endedWall, uses: payloads };
  }
}

/** The jobs that use any of these payloads, newest first. */
export function jobsUsing(state: State, hashes: readonly PayloadHash[]): PayloadUser[] {
  const wanted = new Set(hashes);
  const found: PayloadUser[] = [];
  const isWanted = (uses: PayloadUser["uses"]): boolean => {
    for (const [hash] of uses) if (wanted.has(hash)) return true;
    return false;
  };
  if (wanted.size === 0) return found;
  for (const [job, { id, endedWall, uses }] of state.kept) {
    if (isWanted(uses)) found.push({ job, id, endedWall, uses });
  }
  for (const job of state.jobs.scan()) {
    const { number, endedWall, payloads: uses } = job;
    if (isWanted(uses)) found.push({ job: number, id: job.id, endedWall, uses });
  }
  return found.toSorted((a, b) => b.job - a.job);
}

export interface LargeJob {
  readonly id: string;
  readonly ended: boolean;
  /** The size of one copy of each of its blobs. */
  readonly bytes: number;
}

/** The jobs whose blobs take the most room, largest first. */
export function largestJobs(
  state: State,
  facts: Pick<BlobFacts, "size">,
  most: number,
): LargeJob[] {
  const jobs: LargeJob[] = [];
  for (const { id, endedWall, uses } of blobUsers(state)) {
    let bytes = 0;
    for (const [hash] of uses) if (isBlob(state, hash)) bytes += facts.size(hash);
    if (bytes > 0) jobs.push({ id, ended: endedWall > 0, bytes });
  }
  return jobs.toSorted((a, b) => b.bytes - a.bytes).slice(0, most);
}

/** Whether the journal says that workers keep this payload. */
export function isBlob(state: State, hash: PayloadHash): boolean {
  return state.payloads.get(hash)?.copies !== undefined;
}

export function isUsedBlob({ payloads }: State, hash: PayloadHash): boolean {
  const use = payloads.get(hash);
  return use?.copies !== undefined && use.uses > 0;
}
