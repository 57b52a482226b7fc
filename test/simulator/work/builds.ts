// What a seed with environments adds to a seed with work: builds that fail, and the checks of S13 and S14.

import type { Entry } from "../../../src/core/entry.ts";
import { limits } from "../../../src/protocol/limits.ts";
import type { JobDescriptor } from "../../../src/protocol/messages.ts";
import { endReasons, environmentHash, type JobSpec } from "../../../src/protocol/model.ts";
import { decodeOutcomes } from "../../../src/protocol/outcome-block.ts";
import { hashText } from "../random.ts";
import type { World } from "../world.ts";

export const firstBuildSeed = 3_800_001;

const { noEnvironment, environmentFailed } = endReasons;

export class SimBuilds {
  readonly counts = { buildPauses: 0, afterPauses: 0, unbuiltJobs: 0 };
  readonly #world: World;
  /** By incarnation and environment: the end of the last pause. */
  readonly #pauses = new Map<string, number>();
  readonly #succeeded = new Set<number>();
  readonly #doomed = new Set<number>();

  constructor(world: World) {
    this.#world = world;
  }

  specOf(spec: JobSpec): JobSpec {
    const hash = ["flaky", "flaky", "uneven", "typo"][hashText(JSON.stringify(spec)) % 5];
    return hash ? { ...spec, environment: { layers: [{ name: hash, files: [], hash }] } } : spec;
  }

  /** All builds work once the faults are over, so every job can end. */
  fails(job: JobDescriptor, worker: string): boolean {
    const hash = environmentHash(job);
    if (hash === undefined || this.#world.calm) return false;
    if (hash === "flaky") return this.#world.random.work.chance(0.3);
    return hash === "typo" || hashText(worker) % 2 === 0;
  }

  before(entry: Entry): void {
    const world = this.#world;
    if (entry.kind === "environmentFailed") {
      this.#pauses.set(this.#key(entry.worker, entry.hash), entry.until);
      const ms = entry.until - world.checker.shadow.time;
      world.check(
        ms >= limits.buildPauseMs && ms <= limits.buildPauseMaxMs,
        `S13: a pause of ${ms} ms`,
      );
      this.counts.buildPauses++;
    } else if (entry.kind === "assigned") {
      const left = this.#pauseLeft(entry);
      world.check((left ?? 0) <= 0, `S13: job ${entry.job} goes to a paused worker`);
      world.check(!this.#doomed.has(entry.job), `S14: job ${entry.job} has not stopped`);
      if (left !== undefined) this.counts.afterPauses++;
    } else if (entry.kind === "attemptFailed") {
      this.#ended(entry, entry.reason);
      world.check(entry.reason !== noEnvironment.code || !entry.charged, "S13: a build is charged");
    } else if (entry.kind === "outcomes" && entry.worker !== 0) {
      const { codes, count } = decodeOutcomes(entry.block);
      const all = codes.subarray(0, count);
      for (const code of all) this.#ended(entry, code);
      if (all.includes(0)) this.#succeeded.add(entry.job);
      if (all.includes(environmentFailed.code))
        this.counts.unbuiltJobs = this.#doomed.add(entry.job).size;
    }
  }

  #ended(at: { job: number; worker: number }, code: number): void {
    if (code !== noEnvironment.code && code !== environmentFailed.code) return;
    this.#world.check(this.#pauseLeft(at) !== undefined, `S13: worker ${at.worker} was not paused`);
    const isBlamed = code === environmentFailed.code && this.#succeeded.has(at.job);
    this.#world.check(!isBlamed, `S14: job ${at.job} has run, and is charged for a build`);
  }

  #pauseLeft({ job, worker }: { job: number; worker: number }): number | undefined {
    const { jobs, time } = this.#world.checker.shadow;
    const until = this.#pauses.get(this.#key(worker, environmentHash(jobs.get(job)?.spec ?? {})));
    return until === undefined ? undefined : until - time;
  }

  #key(worker: number, hash = ""): string {
    return `${worker} ${this.#world.checker.shadow.workers.get(worker)?.info.incarnation} ${hash}`;
  }
}
