// GET /v1/jobs/:job/steps: folds the records of a task into one item for each step, wait and event.

import { isEnded } from "../../../core/columns.ts";
import type { StepsView, StepView } from "../../../protocol/apps/step-views.ts";
import { parseForView } from "../../../protocol/data/decode.ts";
import type { StepType, TaskError } from "../../../protocol/model.ts";
import type { ArchivedStep } from "../../storage/archive/step-records.ts";
import { readLine } from "../data/kept-line.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findJob, lackingPart, seeJob } from "../jobs/lookup.ts";
import { viewOfRow } from "../jobs/view.ts";
import { noSuchTask } from "../tasks/view.ts";

export async function handleSteps(context: ApiContext, call: Call<"steps">): Promise<StepsView> {
  const { archive } = context.master;
  const { task } = call.query;
  const number = await findJob(context, call.params.job);
  const { job, tasks, hasEnded } = await seeJob(
    context,
    number,
    ({ id, tasks: all }) => ({ job: id, tasks: all.count, hasEnded: isEnded(all, task) }),
    (row) => ({ job: row.id, tasks: viewOfRow(row).tasks, hasEnded: true }),
  );
  if (task >= tasks) throw noSuchTask(job, task);
  const items = itemsOf(await archive.steps(number, task, 0));
  for (const item of items) if (hasEnded && item.state === "waiting") item.state = "abandoned";
  const partial = lackingPart(archive);
  return { job, task, items, ...(partial !== undefined && { partial }) };
}

function itemsOf(records: readonly ArchivedStep[]): StepView[] {
  const items = new Map<string, StepView>();
  for (const record of records) {
    const { type, name, value } = record;
    if (type === "skipped" && value === "missed") {
      for (const item of items.values()) if (item.name === name) item.skipped = true;
    }
    const kind = kindOf(record, items.has(`child ${name}`));
    if (kind === undefined) continue;
    const key = `${kind} ${name}`;
    const item = items.get(key) ?? { name, kind, state: "waiting", began: null, ended: null };
    items.set(key, item);
    const at = new Date(record.wall).toISOString();
    if (type === "child") Object.assign(item, { began: at, child: value });
    else if (type === "sleep" || type === "wait") {
      Object.assign(item, { began: at, until: new Date(Number(value)).toISOString() });
    } else if (type === "stopped") item.stopped = true;
    else if (type === "failed" || type === "exhausted") {
      Object.assign(item, { ended: at, failures: (item.failures ?? 0) + 1 }, endOf(record));
    } else {
      // A step that succeeds after failed tries ends again.
      const ended = type === "value" && item.state === "failed" ? at : (item.ended ?? at);
      delete item.error;
      Object.assign(item, { ended }, endOf(record));
    }
  }
  return [...items.values()];
}

/** Returns undefined for a record that is no item of its own. */
function kindOf({ type, value }: ArchivedStep, isInvoke: boolean): StepView["kind"] | undefined {
  if (stepEnds.includes(type)) return isInvoke ? "child" : "step";
  const wait = type === "over" ? value : type;
  if (wait === "sleep" || wait === "child") return wait;
  return wait === "wait" || wait === "event" || wait === "stopped" ? "event" : undefined;
}

const stepEnds: readonly StepType[] = ["value", "error", "failed", "exhausted"];

function endOf({ type, value, call }: ArchivedStep): Partial<StepView> {
  if (type === "over") return { state: value === "wait" ? "timed_out" : "done" };
  if (type !== "value" && type !== "event") {
    // A slot has written it.
    const { name = "Error", message = "" } = (parsed(value) ?? {}) as Partial<TaskError>;
    return { state: "failed", error: { name: String(name), message: String(message) } };
  }
  if (call?.unusable !== undefined) return { state: "done", unrecorded: call.unusable };
  const { stored } = readLine(value);
  return { state: "done", ...(stored ? { stored } : { value: parsed(value) }) };
}

function parsed(json: string): unknown {
  try {
    return parseForView(json);
  } catch {
    // A step that returns nothing has an empty value.
    return undefined;
  }
}
