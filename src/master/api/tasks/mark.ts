// POST /v1/jobs/:job/tasks/:task/mark: gives an unfinished task its outcome by hand. A repeat changes nothing.

import { endedText } from "../../../core/jobs/mark.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { sizeText } from "../../../protocol/text.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { exactField } from "../http/validation.ts";
import { findJob } from "../jobs/lookup.ts";
import { seeTask } from "./cancel.ts";

export async function handleMarkTask(
  context: ApiContext,
  { bearer, params, body, bytes }: Call<"markTask">,
): Promise<TaskView> {
  const { task } = params;
  const { state } = body;
  const value = valueOf(body, bytes);
  const job = await findJob(context, params.job);
  const { view, over } = await seeTask(context, job, task);
  if (over && view.state === state) return view;
  if (over) throw new SkeinError("conflict", endedText(view.job, task, view.state));
  await propose(context.master, { kind: "markTask", job, task, state, value, actor: bearer });
  return (await seeTask(context, job, task)).view;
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
