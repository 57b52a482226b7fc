// GET /v1/jobs/:job: one job. With ?wait, the response is held until the job ends or the time is up.

import { hasUnlimitedAttempts } from "../../../core/apps/policy.ts";
import type { Job, State } from "../../../core/state.ts";
import { wholeJob } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { JobRow } from "../../storage/archive/archive.ts";
import type { ApiContext, Call, LinkedCall } from "../http/handler.ts";
import { awaitEnd } from "./long-poll.ts";
import { findJob, readJob, storedJob } from "./lookup.ts";
import { withProgress } from "./progress.ts";
import { retryWarningOf } from "../../retries/warning.ts";
import { wholeJobView, wholeViewOfRow } from "./view.ts";
import { noteWaiting } from "./waiter.ts";
import { undosOfJob } from "../../records/undo-views.ts";

export async function handleJob(context: ApiContext, call: LinkedCall<"job">): Promise<JobView> {
  return viewJob(context, call, await findJob(context, call.params.job));
}

/** `retired` is the job's row, if the caller has just read it. */
export async function viewJob(
  context: ApiContext,
  call: Pick<LinkedCall<"job">, "bearer" | "query" | "reply">,
  number: number,
  retired?: JobRow,
): Promise<JobView> {
  noteWaiting(context.master, call, number);
  const ms = call.query.wait ?? 0;
  const read = () => viewWithDetails(context, number, call.query, retired);
  if (ms === 0) return read();
  // Subscribe before reading, so that an end in between is not missed.
  let stop = () => {};
  const over = new Promise<void>((resolve) => {
    const wait = { job: number, ms, response: call.reply?.raw };
    stop = awaitEnd(context, wait, () => resolve());
  });
  const release = context.watch.hold(number);
  try {
    const view = await read();
    if (view.ended !== null) return view;
    await over;
    return await read();
  } finally {
    stop();
    release();
  }
}

/**
 * The response reports the batch index at which it is sent (L5), so the state is read again if a batch was applied while
 * the details were being read.
 */
async function viewWithDetails(
  context: ApiContext,
  number: number,
  query: Call<"job">["query"],
  retired?: JobRow,
): Promise<JobView> {
  const { master } = context;
  const found = retired
    ? wholeViewOfRow(retired)
    : await readJob(context, number, liveView, wholeViewOfRow);
  const index = master.loop.durableIndex;
  const { progress } = await withProgress(master, found);
  const details = {
    ...(progress && { progress }),
    ...(await retryWarningOf(context.master, found, () => storedJob(context, found.number))),
    ...(query.kept === "true" && { kept: await keptFiles(context, found) }),
    ...(await undosOfJob(master, found)),
  };
  if (found.ended !== null || master.loop.durableIndex === index)
    return Object.assign(found, details);
  const fresh = await readJob(context, number, liveView, wholeViewOfRow);
  // A job that has ended has other details.
  if (fresh.ended !== null) return viewWithDetails(context, number, query);
  return Object.assign(fresh, details);
}

async function keptFiles({ master }: ApiContext, { number, gang, state: shown }: JobView) {
  // This is read first, so that an attempt that ends meanwhile is not missed.
  const stopping = await new Promise<number>((resolve) =>
    master.loop.read((state) => state.jobs.get(number)?.tasks.terminating ?? 0, resolve),
  );
  const facts = await master.archive.facts(number, wholeJob);
  const all = facts.flatMap(({ keptBy }) => keptBy ?? []);
  // A gang keeps each member's result before it is known whether the round succeeds.
  const wonRound = shown === "succeeded" ? gang?.round : undefined;
  return { attempts: all.filter(({ attempt }) => attempt !== wonRound), stopping };
}

function liveView(job: Job, state: State): JobView {
  const view = wholeJobView(state, job);
  const isUnlimited = job.ended === "" && hasUnlimitedAttempts(state, job);
  return isUnlimited ? { ...view, unlimitedAttempts: true } : view;
}
