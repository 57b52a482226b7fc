// Warns an app's hosted workers about its unfinished jobs that no worker handles, as after a task was renamed. An
// application has no operator who reads `skein status`, and delayed or suspended jobs would show there only when due.

import { isDeclared, isLive, type Definition } from "../../core/apps/app.ts";
import { workersOf } from "../../core/apps/versions.ts";
import { workOfNamedTask } from "../../core/jobs/phases.ts";
import type { State } from "../../core/state.ts";
import { undoneName } from "../../protocol/apps/undos.ts";
import type { MasterWarning } from "../../protocol/messages.ts";
import { plural } from "../../text/format.ts";
import { type SendWarning, WarningSchedule } from "./warning-schedule.ts";

/** Another process of the app may be restarting, or this one may still be adding its handlers. */
const graceMs = 10_000;

export class StrandedJobs {
  readonly #schedule: WarningSchedule;

  constructor(send: SendWarning) {
    this.#schedule = new WarningSchedule(send);
  }

  get isIdle(): boolean {
    return this.#schedule.isIdle;
  }

  /** Call this with each health check. It visits the names that have jobs, and no job. */
  poll(state: State, now: number): void {
    this.#schedule.beginPoll();
    for (const task of state.kinds.byTask.keys()) {
      const definition = state.definitions.get(task);
      if (!definition || isLive(definition.version)) continue;
      const jobs = Object.values(workOfNamedTask(state, task).jobs).reduce((a, b) => a + b);
      if (jobs === 0) continue;
      const times = { now, firstMs: graceMs, repeatMs: Infinity };
      for (const worker of workersOf(state, definition.app.name)) {
        if (worker.hosted) this.#schedule.offer(worker, task, warningOf(definition, jobs), times);
      }
    }
  }
}

function warningOf(definition: Definition, jobs: number): MasterWarning {
  const message = `no worker handles the task ${definition.task.name}, which has ${plural(jobs, "unfinished job")}. ${remedyFor(definition)}`;
  return { kind: "warning", message };
}

function remedyFor({ task, version }: Definition): string {
  const undone = undoneName(task.name);
  if (undone !== undefined)
    return `Deploy a worker that handles ${undone} with its undo. Cancelling an undo leaves the work unreversed`;
  return isDeclared(version)
    ? "The task is new, so deploy a worker that handles it"
    : "If it was renamed or removed, handle the old name until its jobs have finished, or cancel them. Ids are not shared between two names";
}
