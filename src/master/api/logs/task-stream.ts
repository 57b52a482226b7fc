// GET /v1/jobs/:job/tasks/:task/stream and /v1/tasks/:task/jobs/:id/stream: the values that a task emits. This file
// finds the job and checks the cursor, and stream-sender.ts does the rest.

import { serveEvents } from "../http/event-stream.ts";
import { answered, type ApiContext, type Call } from "../http/handler.ts";
import { isInScope } from "../jobs/app-scope.ts";
import { jobIsGone } from "../../storage/store-error.ts";
import { findJob, isNotFound, readJob } from "../jobs/lookup.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";
import { findByCaller } from "../named/find.ts";
import { badCursor, finalSuffix, parseCursor, type StreamCursor } from "./stream-cursor.ts";
import { StreamSender } from "./stream-sender.ts";
import { attemptsOfTask } from "./streamed-attempts.ts";

export async function handleTaskStream(
  context: ApiContext,
  call: Call<"taskStream">,
): Promise<typeof answered> {
  const after = cursorOf(call);
  await context.reads.ready({ strong: true });
  const job = await findJob(context, call.params.job);
  return serve(context, call, { job, task: call.params.task, after });
}

export async function handleNamedStream(
  context: ApiContext,
  call: Call<"namedStream">,
): Promise<typeof answered> {
  const after = cursorOf(call);
  await context.reads.ready({ strong: true });
  const resumed = after && (await jobWithId(context, call, after.job));
  const job = resumed ?? (await findByCaller(context, call)).number;
  const { tenant } = call.query;
  if (tenant !== undefined) {
    // Otherwise the reader could distinguish another tenant's id from an unused id.
    if (after && resumed === undefined) throw jobIsGone();
    if ((await readJob(context, job, jobView, viewOfRow)).tenant !== tenant) throw jobIsGone();
  }
  return serve(context, call, { job, task: 0, after });
}

type StreamCall = Call<"taskStream"> | Call<"namedStream">;

/** An EventSource reconnects with its first URL, so the header takes precedence. */
function cursorOf({ request, query }: StreamCall): StreamCursor | undefined {
  const text = request.headers["last-event-id"] || query.after;
  return text === undefined ? undefined : parseCursor(String(text));
}

/** Finds a job if it has or once had the caller's id, so that a reader can finish it after a retry has taken the id. */
async function jobWithId(
  context: ApiContext,
  { params, bearer: { scope } }: Call<"namedStream">,
  id: string,
): Promise<number | undefined> {
  try {
    const job = await findJob(context, id);
    const { task, callerId } = await readJob(context, job, jobView, viewOfRow);
    if (task !== params.task || callerId !== params.id) return undefined;
    return !scope || (await isInScope(context, scope, job)) ? job : undefined;
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}

interface Wanted {
  readonly job: number;
  readonly task: number;
  readonly after: StreamCursor | undefined;
}

async function serve(
  context: ApiContext,
  { request, reply }: StreamCall,
  wanted: Wanted,
): Promise<typeof answered> {
  const after = await startOf(context, wanted);
  // An EventSource reconnects after every response, until it gets this status. Skein's own readers send `after`.
  if (String(request.headers["last-event-id"]).endsWith(finalSuffix)) {
    void reply.code(204).header("cache-control", "no-store").send();
    return answered;
  }
  return serveEvents(context, reply, async (body) => {
    using sender = new StreamSender(context, wanted.job, after, body);
    await sender.send();
  });
}

/** @throws SkeinError `bad_request`, `not_found` */
async function startOf(context: ApiContext, { job, task, after }: Wanted): Promise<StreamCursor> {
  const { job: id, attempts } = await attemptsOfTask(context, job, task);
  if (!after) return { job: id, task, attempt: 1, offset: 0, steps: [] };
  if (after.job !== id || after.task !== task) {
    throw badCursor(
      `The cursor is from the stream of ${after.job}/${after.task}, not of ${id}/${task}.`,
    );
  }
  const last = (attempts.at(-1)?.attempt ?? 0) + (after.offset === 0 ? 1 : 0);
  if (after.attempt <= last) return after;
  throw badCursor(`The cursor is from attempt ${after.attempt}, which ${id}/${task} has not had.`);
}
