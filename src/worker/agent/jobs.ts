// The worker's view of each job: its descriptor, its known attempts, and the run time of its kind of task.
//
// An attempt is known while it is held here or is in an unrecorded report. That is enough to start it at most
// once (W3), because an attempt with a recorded outcome cannot arrive again:
// - The leader applies the outcome before it sends "recorded", and its stream is ordered. Any earlier start
//   order therefore arrived while the attempt was still known.
// - A later leader applies every durable batch, including this outcome, before it leads.
// - The agent ignores leaders of lower terms and replaced connections.
// Every start message describes its jobs, so a job is forgotten with its last known attempt. Memory use is
// therefore bounded by the attempts that the leader has sent but not recorded.

import { dropOldest } from "../../lib/drop-oldest.ts";
import { TransientMap } from "../../lib/transient-map.ts";
import { mayMix } from "../../protocol/compute/mixing.ts";
import type { JobNumber, PayloadHash } from "../../protocol/ids.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { Code } from "../../protocol/model.ts";
import { needList, type NeedList } from "./amounts.ts";
import { KnownAttempts } from "./known-attempts.ts";
import { Profile } from "./profile.ts";

const profilesMax = 4_096;

type Derived = Pick<WorkerJob, "needs" | "slotKey" | "shareKey" | "profile">;

export class WorkerJob {
  readonly number: JobNumber;
  descriptor: JobDescriptor;
  readonly needs: NeedList;
  /** Slots with the same key can serve each other's jobs. */
  readonly slotKey: string;
  /** Attempts with the same key are booked together. Unlike `slotKey`, it may cover several values of `perSlot`. */
  readonly shareKey: string;
  readonly profile: Profile;
  /** Attempts that wait in the agent's queue. */
  queued = 0;
  /**
   * This job's entry from before its memory was raised. Attempts that the leader has given up may still refer to that
   * entry.
   */
  before: WorkerJob | undefined;

  constructor(descriptor: JobDescriptor, { needs, slotKey, shareKey, profile }: Derived) {
    this.number = descriptor.number;
    this.descriptor = descriptor;
    this.needs = needs;
    this.slotKey = slotKey;
    this.shareKey = shareKey;
    this.profile = profile;
  }
}

export class Jobs {
  readonly #jobs = new TransientMap<JobNumber, WorkerJob>();
  /** Includes jobs that were never described, because a cancel may name attempts that never arrived. */
  readonly #known = new TransientMap<JobNumber, KnownAttempts>();
  readonly #profiles = new Map<string, Profile>();
  /**
   * For each task name, a job whose derived values are reused by later jobs that run the same function with the same
   * amounts.
   */
  readonly #models = new Map<string, WorkerJob>();

  get(number: JobNumber): WorkerJob | undefined {
    return this.#jobs.get(number);
  }

  /** Call `settle` once its attempts are known. */
  describe(descriptor: JobDescriptor): void {
    const { number } = descriptor;
    const described = this.#jobs.get(number);
    const memory = descriptor.needs.amounts["memory"];
    if (described && described.descriptor.needs.amounts["memory"] === memory) {
      described.descriptor = descriptor;
      return;
    }
    const model = this.#models.get(descriptor.task);
    const isAlike = model && runsAlike(model.descriptor, descriptor);
    const job = new WorkerJob(descriptor, isAlike ? model : this.#derive(descriptor));
    job.before = described;
    this.#jobs.set(number, job);
    if (isAlike) return;
    if (this.#models.size >= profilesMax) this.#models.clear();
    this.#models.set(descriptor.task, job);
  }

  /** The known attempts of a job; call `settle` after a change. */
  known(number: JobNumber): KnownAttempts {
    let known = this.#known.get(number);
    if (!known) this.#known.set(number, (known = new KnownAttempts()));
    return known;
  }

  /** Forgets a job that has no known attempts. */
  settle(number: JobNumber): void {
    if (this.#known.get(number)?.count) return;
    this.#known.delete(number);
    this.#jobs.delete(number);
  }

  /** Attempts known here, over all jobs. */
  get count(): number {
    let count = 0;
    for (const known of this.#known.values()) count += known.count;
    return count;
  }

  /** Bundles of jobs with known attempts. */
  bundles(): Set<PayloadHash> {
    const bundles = new Set<PayloadHash>();
    for (const number of this.#known.keys()) {
      const code = this.#jobs.get(number)?.descriptor.code;
      if (code?.kind === "function") bundles.add(code.bundle);
    }
    return bundles;
  }

  #derive(descriptor: JobDescriptor): Derived {
    const slotKey = slotKeyOf(descriptor);
    const profile = this.#profile(`${slotKey} ${descriptor.task}`);
    const mixes = (descriptor.perSlot ?? 1) > 1 && mayMix(descriptor);
    const shareKey = mixes ? slotKeyOf({ ...descriptor, perSlot: 0 }) : slotKey;
    return { needs: needList(descriptor.needs.amounts), slotKey, shareKey, profile };
  }

  /**
   * Jobs of the same bundle and task share measurements, so a new job starts with the right number of attempts queued per
   * slot.
   */
  #profile(key: string): Profile {
    const measured = this.#profiles.get(key);
    if (measured) return measured;
    const profile = new Profile();
    this.#profiles.set(key, profile);
    dropOldest(this.#profiles, profilesMax);
    return profile;
  }
}

/** Whether two jobs run the same function with the same amounts. */
function runsAlike(a: JobDescriptor, b: JobDescriptor): boolean {
  if (a.code.kind === "command" || a.code.kind !== b.code.kind) return false;
  if (moduleOf(a.code) !== moduleOf(b.code) || a.task !== b.task) return false;
  if (a.perSlot !== b.perSlot || a.depth !== b.depth || !a.cache !== !b.cache) return false;
  if (a.environment?.layers.at(-1)?.hash !== b.environment?.layers.at(-1)?.hash) return false;
  if (a.needs === b.needs) return true;
  const isSame = (name: string) => a.needs.amounts[name] === b.needs.amounts[name];
  return Object.keys(a.needs.amounts).every(isSame) && Object.keys(b.needs.amounts).every(isSame);
}

function moduleOf(code: Code): string {
  return code.kind === "function" ? code.bundle : code.kind === "app" ? code.app : "";
}

/** The key includes the amounts, because a slot's process limits are fixed when it starts. */
function slotKeyOf(job: JobDescriptor): string {
  const { id, code, needs, environment, cache, perSlot, depth = 0 } = job;
  const amounts = Object.entries(needs.amounts).toSorted(([a], [b]) => (a < b ? -1 : 1));
  // The job's stdin file is in the slot's folder, so such a slot cannot serve another job.
  const command = code.kind === "command" && code.pieces ? `command of ${id}` : "command";
  const runs = code.kind === "command" ? command : `${code.kind} ${moduleOf(code)}`;
  const key = `${cache ? "cached " : ""}${runs} ${JSON.stringify(amounts)}${environment?.layers.at(-1)?.hash ?? ""}`;
  // Children never share a slot with their parents, because waiting parents may hold all of its permits (H1).
  return perSlot === undefined ? key : `${key} ${perSlot} at ${depth}`;
}
