// Warns an app's hosted workers about its unfinished jobs that no worker handles, as after a task was renamed. An
// application has no operator who reads `skein status`, and delayed or suspended jobs would show there only when due.

import { isDeclared, isLive, type Definition } from "../../core/apps/app.ts";
import { workersOf } from "../../core/apps/versions.ts";
import { workOfNamedTask } from "../../core/jobs/phases.ts";
import type { State } from "../../core/state.ts";
import { undoneName } from "../../protocol/apps/undos.ts";
import type { MasterWarning } from "../../protocol/messages.ts";
import { plural } from "../../protocol/text.ts";

/** Another process of the app may be restarting, or this one may still be adding its handlers. */
const patienceMs = 10_000;

/** Returns false if the worker has no session with this master as its leader. */
type Send = (worker: number, warning: MasterWarning) => boolean;

export class StrandedJobs {
  readonly #send: Send;
  /** When each incarnation is due to be warned about each task, or Infinity once it has been. */
  #due = new Map<string, number>();

  constructor(send: Send) {
    this.#send = send;
  }

  /** Call this once per second. It visits the names that have jobs, and no job. */
  look(state: State, now: number): void {
    const before = this.#due;
    this.#due = new Map();
    for (const task of state.kinds.byTask.keys()) {
      const definition = state.definitions.get(task);
      if (!definition || isLive(definition.version)) continue;
      const jobs = Object.values(workOfNamedTask(state, task).jobs).reduce((a, b) => a + b);
      if (jobs === 0) continue;
      for (const { hosted, info, number } of workersOf(state, definition.app.name)) {
        if (!hosted) continue;
        const key = `${number} ${info.incarnation} ${task}`;
        const dueAt = before.get(key) ?? now + patienceMs;
        const isSent = now >= dueAt && this.#send(number, warningOf(definition, jobs));
        this.#due.set(key, isSent ? Infinity : dueAt);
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
