// Bounds the large inputs of finished jobs, which lie outside the archive and would otherwise fill the disk (I18).
// Only the inputs are freed, so the jobs keep their results, and their ids still prevent duplicates.

import { firstPayloadOf, type FreeInputsRequest } from "../../../core/data/free-results.ts";
import type { State } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { decodeJob } from "../archive/job-json.ts";

/** The first payload of a finished job, if it has the size of a large input. */
interface Candidate {
  readonly job: number;
  readonly hash: string;
  readonly size: number;
}

interface Owner {
  readonly id: string;
  readonly queue: string;
}

/** The share of the leader's disk, and of a database without a bucket, that these inputs may take. */
const spaceShare = 1 / 4;
const jobsAtOnce = 1_000;
/** A scan blocks the loop, so the pause after it is this many times as long. */
const pauseFactor = 200;
/** Nothing can refer to a job that the archive has pruned. */
const pruned: Owner = { id: "", queue: "" };

export class InputRetention {
  readonly #master: Master;
  /** What the archive has said about the last scan's candidates, by job and hash. Null if the payload must stay. */
  #owners = new Map<string, Owner | null>();
  #scanAt = -Infinity;

  constructor(master: Master) {
    this.#master = master;
  }

  /** Frees the oldest inputs that exceed the limit. */
  async prune(): Promise<void> {
    const { loop, payloads, clock } = this.#master;
    if (!loop.leads || clock.now() < this.#scanAt) return;
    const bytesMax = this.#bytesMax();
    const inStore = loop.peek(({ store }) => store.bytes.database + store.bytes.bucket);
    if (payloads.usage().bytes + inStore <= bytesMax) return;
    const candidates = await readState({ loop }, (state) => this.#scan(state));
    const due = await this.#beyond(bytesMax, candidates);
    while (due.length > 0) {
      const inputs = due.splice(0, jobsAtOnce);
      await propose({ loop }, { kind: "freeInputs", inputs }, 64 * inputs.length);
    }
  }

  #bytesMax(): number {
    const { archiveBytesMax, database, loop, health } = this.#master;
    const { space } = health.disk;
    const disk = space ? space.usedBytes + space.freeBytes : Infinity;
    const hasBucket = loop.peek(({ store }) => store.bucket !== null);
    const quota = hasBucket ? Infinity : (database?.room.facts?.bytesMax ?? Infinity);
    return Math.min(archiveBytesMax, disk * spaceShare, quota * spaceShare);
  }

  /** Returns the newest first. */
  #scan(state: State): Candidate[] {
    const { payloads, clock } = this.#master;
    const began = clock.now();
    const candidates: Candidate[] = [];
    for (const job of [...state.kept.keys(), ...state.finished]) {
      const hash = firstPayloadOf(state, job);
      if (hash === undefined) continue;
      const size = state.store.objects.get(hash)?.size ?? payloads.size(hash) ?? 0;
      if (size > limits.enqueueInlineBytesMax && size <= limits.enqueueInputBytesMax)
        candidates.push({ job, hash, size });
    }
    this.#scanAt = began + (clock.now() - began) * pauseFactor;
    return candidates.toReversed();
  }

  async #beyond(bytesMax: number, candidates: readonly Candidate[]) {
    const owners = new Map<string, Owner | null>();
    const retained = new Set<string>();
    const due: FreeInputsRequest["inputs"][number][] = [];
    let bytes = 0;
    for (const { job, hash, size } of candidates) {
      const key = `${job} ${hash}`;
      const owner = this.#owners.has(key) ? this.#owners.get(key) : await this.#ownerOf(job, hash);
      if (owner !== undefined) owners.set(key, owner);
      if (!owner || retained.has(hash) || this.#hasRetention(owner.queue)) continue;
      bytes += size;
      if (bytes <= bytesMax) retained.add(hash);
      else due.push({ job, id: owner.id, hash });
    }
    this.#owners = owners;
    return due;
  }

  #hasRetention(queue: string): boolean {
    return this.#master.loop.peek(({ queues }) => queues.get(queue)?.settings.keepMs !== undefined);
  }

  /** Returns undefined if the archive does not know the owner yet. */
  async #ownerOf(job: number, hash: string): Promise<Owner | null | undefined> {
    const { archive, loop } = this.#master;
    const [row] = await archive.job(job);
    if (!row) {
      const ended = loop.peek(({ kept }) => kept.get(job)?.endedWall ?? Infinity);
      return ended <= archive.extent.prunedUntil ? pruned : undefined;
    }
    if (row.state === null) return undefined;
    // A failed job is work that is still to be done.
    if (row.state === "failed" || !decodeJob(row.json).callerId) return null;
    const { bytes: line } = await archive.inputs(job, 0, 1);
    const isInput = isReferenceLine(line) && Buffer.from(line).includes(hash);
    return isInput ? { id: row.id, queue: row.queue } : null;
  }
}
