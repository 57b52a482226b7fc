// GET /v1/jobs/:job/steps: folds the records of a task into one item for each step, wait and event.

import pLimit, { type LimitFunction } from "p-limit";
import { isEnded } from "../../../core/columns.ts";
import type { StepsView, StepView, TryView } from "../../../protocol/apps/step-views.ts";
import { parseForView } from "../../../values/decode.ts";
import { fitsStack } from "../../../text/exact-json.ts";
import type { TaskError } from "../../../protocol/model.ts";
import {
  isInterrupted,
  isStepStop,
  isWaitType,
  saysUnknown,
  type StepType,
} from "../../../protocol/model/steps.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import type { ArchivedStep } from "../../storage/archive/step-records.ts";
import { readLine } from "../data/kept-line.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findJob, lackingPart, readJob } from "../jobs/lookup.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";
import { undoOfTask } from "../../records/undo-views.ts";
import { readTask } from "../tasks/get.ts";
import { noSuchTask } from "../tasks/view.ts";
import { delaysIn } from "./step-delays.ts";
import { recordedAt, StepTimes } from "./step-times.ts";

/** The view of 20,000 steps takes about 50 MB while it is built, so a few of them at once could exhaust a small master. */
const viewsAtOnceMax = 2;
const viewLimits = new WeakMap<object, LimitFunction>();

export function handleSteps(context: ApiContext, call: Call<"steps">): Promise<StepsView> {
  const limit = viewLimits.getOrInsertComputed(context.master, () => pLimit(viewsAtOnceMax));
  return limit(() => stepsView(context, call));
}

async function stepsView(context: ApiContext, call: Call<"steps">): Promise<StepsView> {
  const { master } = context;
  const { task } = call.query;
  const number = await findJob(context, call.params.job);
  const { view, hasEnded } = await readJob(
    context,
    number,
    (job) => ({ view: jobView(job), hasEnded: isEnded(job.tasks, task) }),
    (row) => ({ view: viewOfRow(row), hasEnded: true }),
  );
  if (task >= view.tasks) throw noSuchTask(view.id, task);
  const long = master.sessions.hints.stepsOf(number, task);
  const records = await master.archive.steps(number, task, 0);
  // The attempts are read second, so that they include the attempt of every record.
  const hasSteps = records.length + long.length > 0;
  const attempts = hasSteps ? (await readTask(context, number, task)).attempts : [];
  const times = new StepTimes(view, { records, long }, attempts);
  const items = itemsOf(records, times);
  for (const item of items) if (hasEnded && item.state === "waiting") item.state = "abandoned";
  await addChildStates(master.archive, items);
  const delays = delaysIn(records);
  const released = records.filter(({ type }) => type === "reset").map(recordedAt);
  const undo = hasEnded ? await undoOfTask(master, { job: number, task }) : undefined;
  const outcome = hasEnded ? (await master.archive.task(number, task)).outcome : undefined;
  const partial = lackingPart(master.archive);
  return {
    job: view.id,
    task,
    items,
    ...(delays.length > 0 && { delays }),
    ...(master.loop.leads && { running: times.running() }),
    ...(released.length > 0 && { released }),
    ...(outcome && { ended: new Date(outcome.wall).toISOString() }),
    ...(undo && { undo }),
    ...(partial !== undefined && { partial }),
  };
}

/**
 * Reads the children's states from the archive. Until the parent has continued past a child, its records show only that
 * the child has ended.
 */
async function addChildStates(archive: Archive, items: readonly StepView[]): Promise<void> {
  for (const item of items) {
    if (item.child === undefined || item.state === "waiting") continue;
    const hasResult = item.value !== undefined || item.stored !== undefined;
    const state = hasResult ? "succeeded" : (await archive.job(item.child))[0]?.state;
    if (state) item.childState = state;
  }
}

function itemsOf(records: readonly ArchivedStep[], times: StepTimes): StepView[] {
  const items = new Map<string, StepView>();
  for (const record of records) {
    const { type, name, value } = record;
    if (type === "skipped" && value === "missed") {
      for (const item of items.values()) if (item.name === name) item.skipped = true;
    }
    if (amend(items, record)) continue;
    const kind = kindOf(record, items.has(`child ${name}`));
    if (kind === undefined) continue;
    const key = `${kind} ${name}`;
    const item = items.get(key) ?? { name, kind, state: "waiting", began: null, ended: null };
    items.set(key, item);
    const at = recordedAt(record);
    delete item.triesDropped;
    if (kind === "step" && type !== "started") addTry(item, record, times);
    if (item.ended === null && !isWaitType(type) && times.isInherited(record))
      item.inherited = true;
    if (item.started !== undefined && stepEnds.includes(type)) {
      if (saysUnknown(record)) item.outcomeUnknown = true;
      else delete item.outcomeUnknown;
    }
    if (type === "started") {
      Object.assign(
        item,
        { started: at, state: "waiting", ended: null, error: undefined },
        times.hasAttemptEnded(record) && { outcomeUnknown: true },
      );
    } else if (type === "child") Object.assign(item, { began: at, child: value });
    else if (type === "sleep" || type === "wait") {
      Object.assign(item, { began: at, until: new Date(Number(value)).toISOString() });
    } else if (type === "stopped") item.stopped = true;
    else if (type === "failed" || type === "exhausted") {
      Object.assign(item, { ended: at, failures: (item.failures ?? 0) + 1 }, endOf(record));
    } else if (isInterrupted(record)) {
      Object.assign(item, { ended: at, state: "failed", error: interruptionOf(record) });
    } else {
      // A step that succeeds after failed tries ends again.
      const ended = type === "value" && item.state === "failed" ? at : (item.ended ?? at);
      delete item.error;
      Object.assign(item, { ended }, endOf(record));
    }
  }
  return [...items.values()];
}

/** Handles a record that only says more about the tries of a step. Returns false for any other. */
function amend(items: Map<string, StepView>, record: ArchivedStep): boolean {
  const { type, name, call } = record;
  const item = items.get(`step ${name}`);
  if (!item) return isStepStop(record);
  if (isStepStop(record)) {
    if (item.state !== "done") item.stopped = true;
  } else if (type === "dropped") item.triesDropped = true;
  else if (type === "withdrawn") {
    delete item.started;
    delete item.outcomeUnknown;
    // A `ctx.retryAfter` leaves no try.
    const last = item.tries?.at(-1);
    if (last && item.state === "failed") last.noEffect = true;
  } else {
    // The error with which `ctx.stopWaiting` ends a step comes from no try.
    return (
      item.triesDropped === true && (type === "exhausted" || type === "error") && !call?.timing
    );
  }
  return true;
}

function addTry(item: StepView, record: ArchivedStep, times: StepTimes): void {
  const { type, value, call } = record;
  // This repeats the last try's error. Version 0.7.0 recorded no tries, but only this.
  if (type === "error" && item.tries) return;
  if (call?.parent !== undefined) item.parent = call.parent;
  const error = type === "value" ? undefined : (interruptionOf(record) ?? errorOf(value));
  (item.tries ??= []).push({ ...times.tryOf(record), ...(error && { error }) });
}

/** An interrupted run appears as a failed try, although it does not count as one. Its value is only for an undo. */
function interruptionOf(record: ArchivedStep): TryView["error"] {
  if (!isInterrupted(record)) return undefined;
  return { name: "Interrupted", message: `it returned after an abort: ${record.call?.unusable}` };
}

/** Returns undefined for a record that does not become an item of its own. */
function kindOf(record: ArchivedStep, isInvoke: boolean): StepView["kind"] | undefined {
  const { type, value } = record;
  if (type === "started" || isInterrupted(record)) return "step";
  if (stepEnds.includes(type)) return isInvoke ? "child" : "step";
  const wait = type === "over" ? value : type;
  if (wait === "sleep" || wait === "child") return wait;
  return wait === "wait" || wait === "event" || wait === "stopped" ? "event" : undefined;
}

const stepEnds: readonly StepType[] = ["value", "error", "failed", "exhausted"];

function endOf({ type, value, call }: ArchivedStep): Partial<StepView> {
  if (type === "over") return { state: value === "wait" ? "timed_out" : "done" };
  if (type !== "value" && type !== "event")
    return { state: "failed", error: titleOf(parsed(value)) };
  if (call?.unusable !== undefined) return { state: "done", unrecorded: call.unusable };
  const stored = value.startsWith("@") ? readLine(value).stored : undefined;
  return { state: "done", ...(stored ? { stored } : { value: parsed(value) }) };
}

function errorOf(json: string): TryView["error"] {
  const error = parsed(json);
  // The cast is safe, because a slot has written this error.
  const { stack, cause } = (error ?? {}) as { stack?: unknown; cause?: unknown };
  return {
    ...titleOf(error),
    ...(typeof stack === "string" && { stack }),
    ...(cause !== undefined && { cause: titleOf(cause) }),
  };
}

function titleOf(error: unknown): NonNullable<StepView["error"]> {
  // The cast is safe, because a slot has written this error.
  const { name = "Error", message = "", hint } = (error ?? {}) as Partial<TaskError>;
  return { name: String(name), message: String(message), ...(hint && { hint: String(hint) }) };
}

function parsed(json: string): unknown {
  try {
    return parseForView(json);
  } catch {
    // A step that returns nothing has an empty value.
    return fitsStack(json) ? undefined : json;
  }
}
