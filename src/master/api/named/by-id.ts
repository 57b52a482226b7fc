// The routes under /v1/tasks/:task/jobs/:id. They are the equivalents of the routes under /v1/jobs/:job for a named job,
// plus the route that changes its start time or priority.

import { isEndState } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, LinkedCall } from "../http/handler.ts";
import { cancel, handleCancelJob } from "../jobs/cancel.ts";
import { viewJob } from "../jobs/get.ts";
import { requestKey } from "../jobs/idempotency-key.ts";
import { readJob } from "../jobs/lookup.ts";
import { findOwnJob } from "../jobs/owner.ts";
import { retry, type KeyOf } from "../jobs/retry.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";
import { findByCaller, findNamedJob } from "./find.ts";
import { readAt } from "./members.ts";
import { pinOf } from "./pin.ts";

export async function handleNamedJob(
  context: ApiContext,
  call: LinkedCall<"namedJob">,
): Promise<JobView> {
  const { number, row } = await findByCaller(context, call, "row");
  context.watch.touch(number);
  return viewJob(context, call, number, row?.retired ? row : undefined);
}

export async function handleCancelNamedJob(
  context: ApiContext,
  call: LinkedCall<"cancelNamedJob">,
): Promise<JobView> {
  const { bearer: actor, body } = call;
  const { id } = await findByCaller(context, call);
  const job = await findOwnJob(context, { bearer: actor, params: { job: id } });
  const pinned = await cancel(context, { job, actor, said: body.reason, pin: pinOf(call) });
  let view = await readJob(context, pinned, jobView, viewOfRow);
  if (pinned !== job) view = await handleCancelJob(context, { ...call, params: { job: view.id } });
  if (view.state !== "failed" || view.cancelledAfterFailure || !view.retriedBy) return view;
  // A retry has taken over the id since the lookup, and the caller means that work too.
  return handleCancelJob(context, { ...call, params: { job: view.retriedBy } });
}

/** A resend of this request finds the new retry under the id, and must not mistake it for the job to retry (I3). */
export async function handleRetryNamedJob(
  context: ApiContext,
  call: Call<"retryNamedJob">,
): Promise<JobView> {
  const { request, bearer: actor, body, params } = call;
  const number = await findNamedJob(context, call);
  const job = await readJob(context, number, jobView, viewOfRow);
  const isDue = job.state === "succeeded" ? body.again : isEndState(job.state) || job.asks;
  if (job.retryOf !== null && !isDue) return job;
  const content = Buffer.from(`retry ${params.task} ${params.id}`);
  const keyOf: KeyOf = (scope) => requestKey({ request, own: undefined, scope, content });
  const trace = request.headers["traceparent"];
  const caller = call.query.waiter === undefined ? "producer" : "task";
  return retry(context, number, { ...body, actor, keyOf, trace, caller });
}

export async function handleChangeJob(
  context: ApiContext,
  call: LinkedCall<"changeJob"> | LinkedCall<"changeNamedJob">,
): Promise<JobView> {
  const { request, bearer: actor, body, params } = call;
  const { at, priority } = body;
  const atWall = at === undefined ? undefined : readAt(at, context.clock.wall());
  const job = await findNamedJob(context, call);
  const content = Buffer.from(JSON.stringify([params, body]));
  const key = requestKey({ request, own: undefined, scope: "change", content });
  await propose(context.master, { kind: "changeJob", job, atWall, priority, key, actor });
  return readJob(context, job, jobView, viewOfRow);
}
