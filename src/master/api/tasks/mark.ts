// POST /v1/jobs/:job/tasks/:task/mark: sets the outcome of an unfinished task manually. A repeated request changes
// nothing.

import { endedText } from "../../../core/jobs/mark.ts";
import { blockingLoss } from "../../../core/lost-commits/exposure.ts";
import { isLeftRunning } from "../../../core/settling/settled.ts";
import type { State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { listed, shortId, sizeText } from "../../../text/format.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { exactField } from "../http/validation.ts";
import { findJob } from "../jobs/lookup.ts";
import { readTask } from "./cancel.ts";

export async function handleMarkTask(
  context: ApiContext,
  { bearer, params, body, bytes }: Call<"markTask">,
): Promise<TaskView> {
  const { task } = params;
  const { state } = body;
  const value = valueOf(body, bytes);
  const job = await findJob(context, params.job);
  const { view, over } = await readTask(context, job, task);
  if (over && view.state !== state)
    throw new SkeinError("conflict", endedText(view.job, task, view.state));
  if (!over)
    await propose(context.master, { kind: "markTask", job, task, state, value, actor: bearer });
  const marked = over ? view : (await readTask(context, job, task)).view;
  const warnings = context.master.loop.peek((now) => warningsOf(now, job, task));
  return warnings.length > 0 ? { ...marked, warnings } : marked;
}

/**
 * An operator marks a task to prevent its work, but the children of a task that is marked as succeeded keep running (F3).
 */
function warningsOf(state: State, number: number, task: number): string[] {
  const job = state.jobs.get(number);
  if (!job) return [];
  const children: string[] = [];
  let isHeldBack = false;
  for (const below of [...(state.outstanding.get(job.id) ?? [])].sort((a, b) => a - b)) {
    const child = state.jobs.peek(below);
    if (child?.spec.childOf?.task !== task || !isLeftRunning(child, job)) continue;
    children.push(shortId(child.id));
    isHeldBack ||= blockingLoss(state, child) !== undefined;
  }
  if (children.length === 0) return [];
  const ids = listed(children);
  const continuing =
    children.length === 1
      ? `Its child ${ids} has not finished, and continues.`
      : `Its children ${ids} have not finished, and continue.`;
  if (!isHeldBack) return [continuing];
  return [
    continuing,
    "Acknowledging the lost commits starts the children, even if they ran in the lost span. First mark each one that has had its effect.",
  ];
}

function valueOf(body: Call<"markTask">["body"], bytes: Uint8Array): Uint8Array {
  if (body.state === "failed") {
    const { name, text } = endReasons.markedFailed;
    return Buffer.from(JSON.stringify({ name, message: body.reason || text }));
  }
  const json = Buffer.from(exactField(bytes, "result", body.result ?? null));
  if (json.length <= limits.inlineBytesMax) return json;
  const message = `A manually set result is limited to ${sizeText(limits.inlineBytesMax)}, but this one is ${sizeText(json.length)}.`;
  throw new SkeinError("too_large", message, {
    hint: "Use a smaller value, such as a reference to the data.",
  });
}
