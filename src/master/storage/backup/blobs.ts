// Decides which payloads a backup must contain: those that names, schedules, services and unfinished jobs need.
// The blobs of ended jobs can be far larger than any one disk, so `--ended-max` can leave out the older ones.

import { bytesPerUse } from "../../../core/columns.ts";
import { readersOfResults } from "../../../core/data/free-results.ts";
import { unuse } from "../../../core/data/payload-uses.ts";
import { isBlob } from "../../../core/data/users.ts";
import { ownPayloads } from "../../../core/lean.ts";
import type { State } from "../../../core/state.ts";
import { sumPayload } from "../../../core/sums.ts";
import type { IndexRange } from "../archive/archive.ts";
import { rangesText } from "../store-error.ts";

interface Need {
  /** `saves` are those of a job. `results` are those of an ended job, which an unfinished one will read. */
  readonly kind: "name" | "schedule" | "service" | "job" | "saves" | "results";
  /** A name, or a job's id. */
  readonly name: string;
  readonly hashes: readonly string[];
}

/** Something that a restored cluster needs, and of which a backup lacks this many payloads. */
export interface Gap {
  readonly kind: Need["kind"] | "archive";
  readonly name: string;
  readonly payloads: number;
}

/** Batches that are lost everywhere do not count, because no later backup could be complete. */
export function archiveGapOf({ archiveGaps, existElsewhere }: ArchiveState): Gap[] {
  if (!archiveGaps || !existElsewhere) return [];
  return [{ kind: "archive", name: rangesText(archiveGaps), payloads: 0 }];
}

export interface ArchiveState {
  /** The batches that the archive is missing. Absent if it is complete. */
  readonly archiveGaps?: readonly IndexRange[];
  /** Another master may have had some of those batches, or the file that this backup would have replaced has them. */
  readonly existElsewhere?: true;
}

/** The shortest-lived payloads come first. A save that was replaced is freed within minutes, and a backup may take hours. */
function* needsOf(state: State): Generator<Need> {
  const readers = readersOfResults(state);
  const services = new Map<number, string>();
  for (const { record } of state.services.values()) {
    for (const { job } of record.versions) services.set(job, record.name);
  }
  const saved = new Set<string>();
  for (const { id, saves } of state.jobs.unpacked()) {
    const hashes = [...(saves?.byTask.values() ?? [])].flat().flatMap(({ payloads }) => payloads);
    for (const hash of hashes) saved.add(`${id} ${hash}`);
    yield { kind: "saves", name: id, hashes };
  }
  for (const { number, id, ended, payloads } of state.jobs.scan()) {
    const hashes = [...payloads.keys()].filter((hash) => !saved.has(`${id} ${hash}`));
    const service = services.get(number);
    if (service !== undefined) yield { kind: "service", name: service, hashes };
    else if (ended === "") yield { kind: "job", name: id, hashes };
    else if (readers.has(id)) yield { kind: "results", name: id, hashes };
  }
  for (const { id = "", uses } of state.kept.values()) {
    if (readers.has(id)) yield { kind: "results", name: id, hashes: uses.map(([hash]) => hash) };
  }
  for (const { name, settings } of state.schedules.values()) {
    const { code } = settings.spec;
    const bundles = code.kind === "function" ? [code.bundle] : [];
    yield { kind: "schedule", name, hashes: [...bundles, ...settings.input.payloads] };
  }
  for (const [name, { payloads }] of state.names) yield { kind: "name", name, hashes: payloads };
}

export function neededPayloads(state: State): Set<string> {
  const needed = new Set<string>();
  for (const { hashes } of needsOf(state)) for (const hash of hashes) needed.add(hash);
  return needed;
}

/** Names come first, because nothing can compute their data again. */
export function gapsOf(state: State, has: (hash: string) => boolean): Gap[] {
  const gaps = new Map<string, Gap>();
  for (const { kind, name, hashes } of needsOf(state)) {
    const lacking = new Set(hashes.filter((hash) => !has(hash))).size;
    const key = `${kind} ${name}`;
    if (lacking > 0)
      gaps.set(key, { kind, name, payloads: lacking + (gaps.get(key)?.payloads ?? 0) });
  }
  return [...gaps.values()].toReversed();
}

/** The blobs that a backup may leave out, oldest first. */
export function optionalBlobs(state: State): Set<string> {
  const needed = neededPayloads(state);
  return new Set(
    [...state.payloads.keys()].filter((hash) => isBlob(state, hash) && !needed.has(hash)),
  );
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
  for (const job of state.jobs.unpacked()) {
    for (const [hash, uses] of job.payloads) {
      if (free(hash, uses) && ownPayloads(job).delete(hash)) sumPayload(job, hash, uses, -1);
    }
  }
  for (const [number, kept] of state.kept) {
    state.kept.set(number, { ...kept, uses: kept.uses.filter((use) => !free(...use)) });
  }
}
