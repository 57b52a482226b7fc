// Detects the changes that have no row in the timeline: new code for a task, and new versions of workers.

import type { Entry, JobCreated, WorkerRegistered } from "../../../core/entry.ts";
import type { State } from "../../../core/state.ts";
import type { Code } from "../../../protocol/model.ts";
import { isDrillWorker } from "../../../protocol/model/drills.ts";
import type { NewCode, NewVersion, SpanFacts } from "../../point-in-time/incident-facts.ts";

const tasksMax = 10_000;
const changesMax = 1_000;

export class ChangeDetector {
  /** The code versions seen for each task. Programs that alternate between two versions do not count as a change. */
  readonly #codes = new Map<string, string[]>();
  readonly #newCode: NewCode[] = [];
  readonly #newVersions: NewVersion[] = [];

  begin({ jobs }: State): void {
    const kinds = new Set(jobs.scan().map(({ kind }) => kind));
    for (const { spec } of kinds) this.#isNew(spec.task, spec.code);
  }

  /** Call this before the entry is applied. */
  observe(state: State, entry: Entry, wall: number): void {
    if (entry.kind === "jobCreated") this.#submitted(entry, wall);
    else if (entry.kind === "workerRegistered") this.#registered(state, entry, wall);
  }

  result(): Pick<SpanFacts, "newCode" | "newVersions"> {
    return { newCode: this.#newCode, newVersions: this.#newVersions };
  }

  #submitted({ id, spec: { task, code, by, serves } }: JobCreated, wall: number): void {
    if (serves || !this.#isNew(task, code)) return;
    keepNewest(this.#newCode, { wall, task, job: id, by, isCommand: code.kind === "command" });
  }

  /** The first code that is seen of a task is not new, because nothing is known to compare it with. */
  #isNew(task: string, code: Code): boolean {
    // A new version of an app has a row in the timeline.
    if (code.kind === "app") return false;
    const text = code.kind === "function" ? code.bundle : JSON.stringify(code);
    const known = this.#codes.get(task);
    if (known?.includes(text)) return false;
    if (known || this.#codes.size < tasksMax)
      this.#codes.set(task, [...(known ?? []).slice(-3), text]);
    return known !== undefined;
  }

  #registered({ workers, away }: State, entry: WorkerRegistered, wall: number): void {
    const { id, version } = entry.info;
    const was = workers.get(entry.worker)?.info.version ?? null;
    if (was === version || isDrillWorker(id)) return;
    const rest = [...workers.values()].filter(
      ({ number }) => number !== entry.worker && !away.has(number),
    );
    const others = [...new Set(rest.map(({ info }) => info.version))].filter(
      (one) => one !== version,
    );
    if (was === null && others.length === 0) return;
    keepNewest(this.#newVersions, { wall, worker: id, version, was, others });
  }
}

function keepNewest<T>(list: T[], item: T): void {
  if (list.push(item) > changesMax) list.shift();
}
