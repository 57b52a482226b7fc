// The worker's view of each job: its descriptor, its known attempts, and its measured run time.
//
// An attempt is known while it is held here or is in an unrecorded report. That is enough to start it at most
// once (W3), because an attempt with a recorded outcome cannot arrive again:
// - The leader applies the outcome before it sends "recorded", and its stream is ordered. Any earlier start
//   order therefore arrived while the attempt was still known.
// - A later leader applies every durable batch, including this outcome, before it leads.
// - The agent ignores leaders of lower terms and replaced connections.
// Memory use is therefore bounded by the attempts that the leader has sent but not recorded.

import type { JobNumber, PayloadHash } from "../../protocol/ids.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import { needList, type NeedList } from "./amounts.ts";
import { KnownAttempts } from "./known-attempts.ts";

/** How many idle descriptors to keep. A leader describes a job once per session, then sends its number. */
const idleJobsMax = 20_000;
const evictedAtOnce = 256;
const profilesMax = 4_096;

type Derived = Pick<WorkerJob, "needs" | "slotKey" | "profile">;

export class WorkerJob {
  readonly number: JobNumber;
  descriptor: JobDescriptor;
  readonly needs: NeedList;
  /** Slots with the same key can serve each other's jobs. */
  readonly slotKey: string;
  readonly profile: Profile;
  /** Attempts that wait in the agent's queue. */
  queued = 0;

  constructor(descriptor: JobDescriptor, { needs, slotKey, profile }: Derived) {
    this.number = descriptor.number;
    this.descriptor = descriptor;
    this.needs = needs;
    this.slotKey = slotKey;
    this.profile = profile;
  }
}

export class Jobs {
  readonly #jobs = new Map<JobNumber, WorkerJob>();
  /** Includes jobs that were never described, because a cancel may name attempts that never arrived. */
  readonly #known = new Map<JobNumber, KnownAttempts>();
  /** Described jobs without a known attempt, the longest idle first. */
  readonly #idle = new Set<JobNumber>();
  readonly #profiles = new Map<string, Profile>();
  #last: WorkerJob | undefined;

  get(number: JobNumber): WorkerJob | undefined {
    return this.#jobs.get(number);
  }

  describe(descriptor: JobDescriptor): void {
    const { number } = descriptor;
    const described = this.#jobs.get(number);
    if (described) {
      described.descriptor = descriptor;
      return;
    }
    // Small jobs usually come in series of one kind, and share what was derived for the first.
    const last = this.#last;
    const like = last && runsAlike(last.descriptor, descriptor) ? last : this.#derive(descriptor);
    this.#last = new WorkerJob(descriptor, like);
    this.#jobs.set(number, this.#last);
    this.settle(number);
  }

  /** The known attempts of a job; call `settle` after a change. */
  known(number: JobNumber): KnownAttempts {
    let known = this.#known.get(number);
    if (!known) this.#known.set(number, (known = new KnownAttempts()));
    return known;
  }

  /** Marks a job without known attempts as idle, and evicts the oldest idle jobs above the limit. */
  settle(number: JobNumber): void {
    const known = this.#known.get(number);
    if (known && known.count > 0) {
      this.#idle.delete(number);
      return;
    }
    this.#known.delete(number);
    if (!this.#jobs.has(number)) return;
    this.#idle.add(number);
    if (this.#idle.size <= idleJobsMax) return;
    // Evict many at once, because a new iterator has to skip all entries that were deleted before.
    for (const oldest of this.#idle) {
      this.#idle.delete(oldest);
      this.#jobs.delete(oldest);
      if (this.#idle.size <= idleJobsMax - evictedAtOnce) break;
    }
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
    return { needs: needList(descriptor.needs.amounts), slotKey, profile };
  }

  /** Jobs of the same bundle and task share measurements, so a new job starts at the right depth. */
  #profile(key: string): Profile {
    const measured = this.#profiles.get(key);
    if (measured) return measured;
    const profile = new Profile();
    this.#profiles.set(key, profile);
    if (this.#profiles.size > profilesMax) {
      for (const oldest of this.#profiles.keys()) {
        this.#profiles.delete(oldest);
        break;
      }
    }
    return profile;
  }
}

/** Whether two jobs run the same function with the same amounts. */
function runsAlike(a: JobDescriptor, b: JobDescriptor): boolean {
  if (a.code.kind !== "function" || b.code.kind !== "function") return false;
  if (a.code.bundle !== b.code.bundle || a.task !== b.task) return false;
  const isSame = (name: string) => a.needs.amounts[name] === b.needs.amounts[name];
  return Object.keys(a.needs.amounts).every(isSame) && Object.keys(b.needs.amounts).every(isSame);
}

/** The key includes the amounts, because a slot's process limits are fixed when it starts. */
function slotKeyOf({ id, code, needs }: JobDescriptor): string {
  const amounts = Object.entries(needs.amounts).toSorted(([a], [b]) => (a < b ? -1 : 1));
  // The job's stdin file is in the slot's folder, so such a slot cannot serve another job.
  const command = code.kind === "command" && code.pieces ? `command of ${id}` : "command";
  return `${code.kind === "function" ? code.bundle : command} ${JSON.stringify(amounts)}`;
}

const busyMicros = 10_000;
/** The slot's own cost per attempt, for parsing the input and writing the outcome. */
const overheadMicros = 4;
/** Bounds the cost of taking attempts back from a slot. */
const depthMax = 2_048;

/**
 * Decides how many attempts a slot gets at once: about 10 ms of work, by measured run time.
 *
 * Long or unmeasured tasks go one at a time, so nothing waits behind them while another slot is free. Short
 * tasks go in batches, because each handoff between processes costs 50 µs.
 */
class Profile {
  #meanMicros: number | undefined;
  /** Doubles with every batch of outcomes: the first few runs may not be typical. */
  #ceiling = 1;

  /** Attempts that a slot may have, the running one included. */
  get depth(): number {
    if (this.#meanMicros === undefined) return 1;
    const fitting = Math.floor(busyMicros / (this.#meanMicros + overheadMicros));
    return Math.max(1, Math.min(this.#ceiling, fitting));
  }

  measured(items: readonly OutcomeItem[]): void {
    if (items.length === 0) return;
    let sum = 0;
    for (const item of items) sum += item.micros;
    const mean = sum / items.length;
    this.#meanMicros =
      this.#meanMicros === undefined ? mean : this.#meanMicros + (mean - this.#meanMicros) * 0.3;
    this.#ceiling = Math.min(depthMax, this.#ceiling * 2);
  }

  /** Records that an attempt waits for a child. The next ones may do so too, so they go one at a time. */
  slept(): void {
    this.slow(busyMicros);
  }

  /** Records that an attempt has already taken this long and is still running. */
  slow(micros: number): void {
    this.#meanMicros = Math.max(this.#meanMicros ?? 0, micros);
    this.#ceiling = 1;
  }
}
