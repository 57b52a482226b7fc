// Fetches the inputs of the attempts that are next in the queue, while the slots still work (N2).
//
// An input does not say what a task will do with its files: it may read a slice of each, or only forward them. So files
// are prefetched only if another task of the job has read at least as many files in full, and no task has read slices.
//
// The queue is polled, and only after some task has used stored data. Plain tasks thus cost nothing.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { busyController } from "../payloads/busy-signal.ts";
import type { InputResolver, NamedPayloads } from "../payloads/inputs.ts";
import type { Blobs } from "./blobs.ts";

export interface QueuedAttempt {
  readonly job: JobDescriptor;
  readonly task: number;
  readonly attempt: number;
  readonly input: Uint8Array;
}

export interface AttemptsView {
  /** The number of attempts here that have not ended. */
  readonly held: number;
  holds(job: string, task: number, attempt: number): boolean;
  /** The attempts that will start next, by default one for each busy slot. */
  upcoming(count?: number): readonly QueuedAttempt[];
}

export interface EarlyFetchesOptions {
  readonly clock: Clock;
  readonly blobs: Blobs;
  readonly inputs: Pick<InputResolver, "named">;
  readonly attempts: () => AttemptsView;
}

interface Early extends QueuedAttempt {
  readonly ending: AbortController;
  readonly releases: Map<string, () => void>;
  named?: NamedPayloads;
}

const pollMs = 50;
const jobsMax = 1_000;

export class EarlyFetches {
  readonly #o: EarlyFetchesOptions;
  /** For each job, the most blobs that one attempt has read whole. */
  readonly #habits = new Map<string, number | "slices">();
  readonly #early = new Map<string, Early>();
  #timer: CancelTimer | undefined;
  #isStopped = false;

  constructor(options: EarlyFetchesOptions) {
    this.#o = options;
  }

  readsSlices(job: JobDescriptor): void {
    this.#learn(job, "slices");
  }

  readsWhole(job: JobDescriptor, count: number): void {
    const habit = this.#habits.get(job.id) ?? 0;
    this.#learn(job, habit === "slices" ? habit : Math.max(habit, count));
  }

  #learn({ id }: JobDescriptor, habit: number | "slices"): void {
    if (this.#habits.size >= jobsMax) this.#habits.clear();
    this.#habits.set(id, habit);
    this.#pollSoon();
  }

  #pollSoon(): void {
    if (!this.#isStopped) this.#timer ??= this.#o.clock.after(pollMs, () => this.#poll());
  }

  #poll(): void {
    this.#timer = undefined;
    const attempts = this.#o.attempts();
    for (const [key, { job, task, attempt }] of this.#early) {
      if (!attempts.holds(job.id, task, attempt)) this.#forget(key);
    }
    // Running tasks need the network first.
    const isFree = !this.#o.blobs.fetches.isBusy;
    for (const queued of attempts.upcoming()) {
      if (!this.#habits.has(queued.job.id)) continue;
      const early = this.#earlyOf(queued);
      if (isFree) this.#fetch(early);
    }
    if (attempts.held > 0) this.#pollSoon();
  }

  #earlyOf(queued: QueuedAttempt): Early {
    const key = `${queued.job.id}/${queued.task}/${queued.attempt}`;
    const known = this.#early.get(key);
    if (known) return known;
    const early: Early = { ...queued, ending: busyController(), releases: new Map() };
    this.#early.set(key, early);
    this.#o.inputs.named(queued.input, early.ending.signal).then(
      (named) => (early.named = named),
      () => {}, // the attempt meets the same problem when it starts, and reports it
    );
    return early;
  }

  #fetch({ job, named, releases }: Early): void {
    if (!named) return;
    const { blobs } = this.#o;
    const missing = (list: NamedPayloads["files"]) =>
      list.filter(({ hash, size }) => size > limits.blobBytesAbove && !blobs.has(hash));
    const habit = this.#habits.get(job.id) ?? 0;
    const files = missing(named.files);
    // A hit in the cache needs no files.
    const readsAll = !job.cache && habit !== "slices" && files.length <= habit;
    let room = blobs.room.bytes;
    for (const blob of [...(blobs.isOn ? missing(named.values) : []), ...(readsAll ? files : [])]) {
      if (releases.has(blob.hash) || (room -= blob.size) < 0) continue;
      // A running task may need the room, so the blob is not held once it is here.
      releases.set(
        blob.hash,
        blobs.fetches.want(blob, undefined, () => {}),
      );
    }
  }

  #forget(key: string): void {
    const early = this.#early.get(key);
    this.#early.delete(key);
    early?.ending.abort(new Error("the attempt is no longer on this worker"));
    for (const release of early?.releases.values() ?? []) release();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.();
    for (const key of this.#early.keys()) this.#forget(key);
  }
}
