// The routes of a single job: GET /v1/jobs/:job, its cancel, and the parts and close of an open job.

import type { PartInput } from "../../../core/commands/submit.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { hashPattern } from "../../../protocol/ids.ts";
import type { JobView } from "../../../protocol/views.ts";
import { ask } from "../../context.ts";
import { jobView, wholeJobView } from "./view.ts";
import type { Answer, ApiContext, Call } from "../http/handler.ts";
import { awaitEnd } from "./long-poll.ts";
import { viewOfRow, wholeViewOfRow } from "./job-rows.ts";
import { checkArchived, findJob, seeJob } from "./lookup.ts";
import { toPart } from "./input-lines.ts";
import { checkRoom, securePayloads } from "./submit.ts";

export async function part(context: ApiContext, call: Call<"part">): Promise<Answer<"part">> {
  const { master } = context;
  const { params, query, bytes } = call;
  checkRoom(master);
  context.poisoned.check(bytes);
  const payloads = query.payloads ? query.payloads.split(",") : [];
  if (!payloads.every((hash) => hashPattern.test(hash))) {
    throw new SkeinError("bad_request", "payloads: hashes of 64 hex digits, with commas between");
  }
  await securePayloads(master, payloads);
  const input = toPart(bytes, payloads);
  const job = await findJob(context, params.job);
  try {
    const request = { kind: "part", job, part: params.part, input } as const;
    const { tasks } = await ask(master, request, bytes.length + 256);
    return { tasks };
  } catch (error) {
    context.poisoned.note(bytes, error);
    const retired = error instanceof SkeinError && error.code === "not_found";
    if (retired) return archivedPart(context, job, query.first, input);
    throw error;
  }
}

/** Handles a part sent again for a retired job, by comparing it with the archived inputs. */
async function archivedPart(
  context: ApiContext,
  job: number,
  first: number | undefined,
  input: PartInput,
): Promise<Answer<"part">> {
  await checkArchived(context, job);
  const { id, tasks } = await seeJob(context, job, jobView, viewOfRow);
  if (first === undefined || first >= tasks) {
    throw new SkeinError("job_closed", `Job ${id} is closed.`);
  }
  const found = await context.master.archive.inputs(job, first, input.count);
  if (Buffer.compare(found.bytes, input.bytes) === 0) return { tasks };
  throw new SkeinError("part_differs", `Job ${id} has other inputs from task ${first} on.`);
}

export async function close(context: ApiContext, call: Call<"close">): Promise<JobView> {
  const job = await findJob(context, call.params.job);
  const retired = await leftTheState(context, job);
  if (retired) return retired;
  const parts = call.body.parts ?? null;
  await ask(context.master, { kind: "close", job, parts });
  return seeJob(context, job, jobView, viewOfRow);
}

export async function cancelJob(context: ApiContext, call: Call<"cancelJob">): Promise<JobView> {
  const { master } = context;
  const job = await findJob(context, call.params.job);
  const retired = await leftTheState(context, job);
  if (retired) return retired;
  await ask(master, { kind: "cancelJob", job, reason: "cancelled", said: call.body.reason });
  return seeJob(context, job, jobView, viewOfRow);
}

/** Returns the job's view if it is retired, in which case nothing can change it. */
function leftTheState(context: ApiContext, job: number): Promise<JobView | undefined> {
  return seeJob<JobView | undefined>(context, job, () => undefined, viewOfRow);
}

export async function job(context: ApiContext, call: Call<"job">): Promise<JobView> {
  const number = await findJob(context, call.params.job);
  const ms = call.query.wait ?? 0;
  const see = () => seeJob(context, number, wholeJobView, wholeViewOfRow);
  if (ms === 0) return see();
  // Subscribe before reading, so that an end in between is not missed.
  let stop = () => {};
  const over = new Promise<void>((resolve) => {
    const wait = { job: number, ms, response: call.reply.raw };
    stop = awaitEnd(context, wait, () => resolve());
  });
  const release = context.watch.hold(number);
  try {
    const view = await see();
    if (view.ended !== null) return view;
    await over;
    return await see();
  } finally {
    stop();
    release();
  }
}
