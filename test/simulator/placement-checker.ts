// Checks that a job with steps does not return to an older version (U11), and that a retry waits for another worker
// (S16). It keeps its own history of versions and failures, from the entries. The end of a run shows that no wait is endless.

import { workerOf } from "../../src/core/columns.ts";
import type { Assigned, AttemptFailed, Entry } from "../../src/core/entry.ts";
import { permitsOf } from "../../src/core/hosted/permits.ts";
import { isSuitable } from "../../src/core/placement/filters.ts";
import type { Job, State, Worker } from "../../src/core/state.ts";
import { limits } from "../../src/protocol/limits.ts";
import { endReasons } from "../../src/protocol/model.ts";

interface SeenVersion {
  /** Higher for a version that was introduced later. */
  readonly order: number;
  /** The last cluster time at which it had an active worker. */
  activeTime: number;
}

export class PlacementChecker {
  readonly #versions = new Map<string, SeenVersion>();
  #introduced = 0;
  /** By job id, the order of the newest version that has recorded one of its steps. */
  readonly #stepped = new Map<string, number>();
  /** By task, its last failure, and all workers that it has been on. */
  readonly #failures = new Map<string, { worker: number; time: number }>();
  readonly #visited = new Map<string, Set<number>>();
  #isRewound = false;

  /** After the restore of an older copy, the history is wrong. */
  rewind(): void {
    this.#isRewound = true;
  }

  /** Returns what is wrong with the entry, if anything. */
  before(state: State, entry: Entry): string | undefined {
    if (this.#isRewound) return undefined;
    if (this.#versions.size > 0) this.#noteActive(state);
    if (entry.kind === "assigned") return this.#assigned(state, entry);
    if (entry.kind === "attemptFailed") this.#failed(state, entry);
    else if (entry.kind === "stepsAdded" && entry.attempt > 0) this.#recorded(state, entry);
    else if (entry.kind === "appSet" && entry.added) {
      const { name, announced } = entry.added;
      const same = name === announced ? undefined : this.#versions.get(`${entry.app} ${announced}`);
      const order = same?.order ?? ++this.#introduced;
      this.#versions.set(`${entry.app} ${name}`, { order, activeTime: -Infinity });
    }
    return undefined;
  }

  #noteActive({ workers, time }: State): void {
    for (const worker of workers.values()) {
      const version = worker.state === "active" && this.#versionOf(worker);
      if (version) version.activeTime = time;
    }
  }

  #versionOf(worker: Worker | undefined): SeenVersion | undefined {
    const app = worker?.info.app;
    return app && this.#versions.get(`${app.name} ${app.version}`);
  }

  #failed({ time }: State, entry: AttemptFailed): void {
    const key = `${entry.job}/${entry.task}`;
    if (entry.reason === endReasons.error.code)
      this.#failures.set(key, { worker: entry.worker, time });
    else this.#failures.delete(key);
  }

  #recorded({ jobs, workers }: State, entry: Entry & { kind: "stepsAdded" }): void {
    const job = jobs.get(entry.job);
    if (job?.spec.code.kind !== "app") return;
    const order = this.#versionOf(workers.get(workerOf(job.tasks, entry.task)))?.order ?? 0;
    this.#stepped.set(job.id, Math.max(order, this.#stepped.get(job.id) ?? 0));
  }

  #assigned(state: State, entry: Assigned): string | undefined {
    const [job, worker] = [state.jobs.get(entry.job), state.workers.get(entry.worker)];
    if (!job || !worker || job.gang || job.spec.serves) return undefined;
    for (let task = entry.first; task < entry.first + entry.count; task++) {
      const wrong = this.#checkRetry(state, job, `${job.number}/${task}`, worker);
      if (wrong) return wrong;
    }
    return this.#checkVersion(state, job, worker);
  }

  #checkRetry(state: State, job: Job, key: string, { number }: Worker): string | undefined {
    const visited = (this.#visited.get(key) ?? new Set<number>()).add(number);
    this.#visited.set(key, visited);
    const failure = this.#failures.get(key);
    if (failure?.worker !== number) return undefined;
    if (state.time >= failure.time + limits.retryElsewhereMs) return undefined;
    const other = [...state.workers.values()].find(
      (one) =>
        !visited.has(one.number) &&
        isSuitable(state, job, one) &&
        (!one.hosted || permitsOf(one.hosted, job).limit > 0),
    );
    return other && `S16: ${key} returns to worker ${number} without waiting for ${other.info.id}`;
  }

  #checkVersion(state: State, job: Job, worker: Worker): string | undefined {
    const ids = [job.id, job.spec.undoOf?.job ?? ""];
    const own = Math.max(...ids.map((id) => this.#stepped.get(id) ?? 0));
    const app = state.apps.get(worker.info.app?.name ?? "");
    if (!app || (this.#versionOf(worker)?.order ?? 0) >= own) return undefined;
    for (const { name, byName } of app.versions.values()) {
      const seen = this.#versions.get(`${app.name} ${name}`);
      if (!seen || seen.order < own || !byName.has(job.spec.task)) continue;
      const absentMs = state.time - seen.activeTime;
      if (absentMs < limits.versionWaitMs)
        return `U11: job ${job.number} falls back ${absentMs} ms after ${name} had a worker`;
    }
    return undefined;
  }
}
