// Records occurrences for hooks while the entry that ends a job or sets an alert is applied (C6). It also prevents hooks
// from firing each other (C7).

import { limits } from "../../protocol/limits.ts";
import { endReasons, taskState } from "../../protocol/model.ts";
import { drillQueue } from "../../protocol/model/drills.ts";
import { webhookTask } from "../../protocol/model/hooks.ts";
import type { EndState } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import { parentOf } from "../flows/families.ts";
import {
  keepsAllOccurrences,
  mutesTaskDownOfHooks,
  mutesUndoAlertsOfHooks,
} from "../masters/old-rules.ts";
import type { Job, State } from "../state.ts";
import { causeOf } from "../steps/causes.ts";
import type { AlertSet } from "../alerts/alert.ts";
import type { Hook, Occurrence, WaitingOccurrence } from "./hook.ts";
import { undoneName } from "../../protocol/apps/undos.ts";

/** An occurrence shares its strings with its job, and an alert's are rare. */
export const bytesPerOccurrence = 120;

export function noteJobForHooks(state: State, job: Job, ended: EndState): void {
  const { hook, task, serves, queue } = job.spec;
  if (hook !== undefined) return countFailure(state.hooks.get(hook), task, ended);
  if (serves || queue === drillQueue || isLeftToParent(state, job)) return;
  const type = `job.${ended}` as const;
  // A hook on a task's failures also fires for a failed undo. A successful undo would be mistaken for the task's success.
  const watched = (ended === "failed" && undoneName(task)) || task;
  for (const one of state.hooks.values()) {
    const { on, tasks, target } = one.settings;
    if (!on.includes(type) || (tasks.length > 0 && !tasks.includes(watched))) continue;
    const cause = target.kind === "task" && causeOf(job);
    add(state, one, { type, wall: state.wall, job: job.id, task, ...(cause && { cause }) });
  }
}

function countFailure(hook: Hook | undefined, task: string, ended: EndState): void {
  if (!hook || taskOf(hook) !== task || ended === "cancelled") return;
  hook.failures = ended === "failed" ? hook.failures + 1 : 0;
}

export function taskOf({ settings: { target } }: Hook): string {
  return target.kind === "task" ? target.task : webhookTask;
}

/** A parent that still runs may handle the end of its child, and one that fails fires the hooks itself. */
function isLeftToParent(state: State, job: Job): boolean {
  const { childOf } = job.spec;
  if (!childOf) return false;
  const parent = parentOf(state, job);
  if (parent) return stateOf(parent.tasks, childOf.task) !== taskState.succeeded;
  // Only leaders before 0.9.0 retired such a parent. It had either succeeded, or stopped its children.
  return job.stopping?.reason === endReasons.parentEnded.code;
}

export function noteAlertForHooks(state: State, entry: AlertSet): void {
  const { name, about, level, text, hint, since, until } = entry;
  const isAboutUndo =
    (name === "UndoFailed" || name === "UndoFailing") && mutesUndoAlertsOfHooks(state);
  const isDown = name === "TaskDown" && mutesTaskDownOfHooks(state);
  const isAboutTask =
    ["TaskFailing", "NothingFits", "JobsParked"].includes(name) || isAboutUndo || isDown;
  if (isAboutTask && isTaskOfHooks(state, about)) return;
  const type = until === null ? "trouble.began" : "trouble.ended";
  const trouble = { name, about, level, text, hint, since };
  for (const hook of state.hooks.values()) {
    if (hook.settings.on.includes(type)) add(state, hook, { type, wall: until ?? since, trouble });
  }
}

/** A task that is also submitted outside hooks is not exclusive to them, so its alerts do fire hooks. */
function isTaskOfHooks({ hooks, kinds }: State, task: string): boolean {
  if ([...hooks.values()].some((hook) => taskOf(hook) === task)) return true;
  const own = [...kinds.byNumber.values()].filter(({ spec }) => spec.task === task);
  return own.length > 0 && own.every(({ spec }) => spec.hook !== undefined);
}

const oldWaitingMax = 100_000;

/** Pending occurrences count toward the memory, so a forgotten hook ends in refusals of new work, and not in a loss. */
function add(state: State, hook: Hook, occurrence: WaitingOccurrence): void {
  const { waiting, more } = hook;
  const isWebhook = hook.settings.target.kind === "webhook";
  const ofTask = keepsAllOccurrences(state) ? Infinity : oldWaitingMax;
  if (waiting.length < (isWebhook ? limits.webhookExamplesMax : ofTask)) {
    waiting.push(occurrence);
    state.bytes += bytesPerOccurrence;
    return;
  }
  // A flood of failed jobs must not hide the alert that explains it.
  const index = isWebhook && "trouble" in occurrence ? waiting.findLastIndex(isAboutJob) : -1;
  const [left = occurrence] = index < 0 ? [] : waiting.splice(index, 1);
  if (index >= 0) waiting.push(occurrence);
  more[left.type] = (more[left.type] ?? 0) + 1;
}

function isAboutJob(occurrence: Occurrence): boolean {
  return "job" in occurrence;
}
