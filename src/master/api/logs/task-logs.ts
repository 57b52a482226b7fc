// GET /v1/jobs/:job/tasks/:task/logs: the output of one attempt. log-delivery.ts finds the bytes, and
// log-search.ts filters them.

import { attemptOf, stateOf, workerOf } from "../../../core/columns.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { unmaskedEraser } from "../../../protocol/log-record.ts";
import { taskState } from "../../../protocol/model.ts";
import { capitalized } from "../../../text/format.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { notLeading } from "../http/not-leading.ts";
import type { BodyStream } from "../http/body-stream.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { streamResponse } from "../http/stream-response.ts";
import { findJob, isNotFound, readJob } from "../jobs/lookup.ts";
import { memberAttempt } from "../tasks/members.ts";
import { noSuchTask } from "../tasks/view.ts";
import { LogDelivery, type LoggedAttempt } from "./log-delivery.ts";
import { isSearch, LogSearch, searchStart, type LogFilter } from "./log-search.ts";
import { hasJustLeft, isComing, type LogBody } from "./worker-log.ts";

export async function handleLogs(
  context: ApiContext,
  call: Call<"logs">,
): Promise<RouteResponse<"logs">> {
  const { params, query, reply } = call;
  const job = await findJob(context, params.job);
  const { ran, task } = await findLog(context, job, params.task, query.attempt);
  const worker = await readState(context.master, (state) => state.workerNumbers.get(ran.worker));
  const { stream: which, grep = "", since = 0, tail, step } = query;
  const filter: LogFilter = { stream: which, grep, since, tail, step };
  const awaitsPush = query.follow === "1" && (ran.live || ran.printed > 0);
  const mayCome = () =>
    readState(
      context.master,
      (state) =>
        isComing(state, worker) || (awaitsPush && hasJustLeft(state, worker, context.clock.wall())),
    );
  const deliver = (from: number, follow: boolean) => {
    const wasBehind = context.master.database?.logs.isBehind;
    const nothing = async (why: string, away: boolean) => {
      // Workers reconnect one by one after an election, and a silent worker may still return.
      const waits = away && context.master.loop.leads && (await mayCome());
      if (waits) return new SkeinError("worker_away", sentence(why));
      if (wasBehind) {
        const message = "This master is still reading earlier logs from the database.";
        return new SkeinError("overloaded", message, { hint: "Retry shortly.", retryAfter: 1 });
      }
      return notThere(context, ran, task, why);
    };
    return new LogDelivery(context, {
      ran,
      task,
      from,
      follow,
      worker,
      mayCome,
      nothing,
    });
  };
  const follow = query.follow === "1";
  // The tail is known only after the existing log has been read, so following starts after that.
  const start = Math.max(query.from, await tailStart(context, ran, task, filter));
  const first = deliver(searchStart(filter, start), follow && tail === undefined);
  const lacks = await first.begin(reply.raw);
  const type = "application/octet-stream";
  const headers = {
    "skein-attempt": ran.attempt,
    "x-accel-buffering": "no",
    // A client of 0.11.0 rejects the log of a step without this header.
    ...(step !== undefined && { "skein-log-step": "1" }),
    ...(lacks !== undefined && { "skein-log-missing": lacks }),
  };
  return streamResponse(context, { reply, type, headers }, async (body) => {
    if (!isSearch(filter))
      return cutUnless(body, await first.copy(query.unmasked === "1" ? body : masked(body)));
    const search = new LogSearch(filter, start, body);
    let whole = await first.copy(search);
    if (whole && follow && tail !== undefined) {
      await search.caughtUp();
      const rest = deliver(first.position, true);
      await rest.begin(reply.raw);
      whole = await rest.copy(search);
    }
    if (whole) await search.end();
    cutUnless(body, whole);
  });
}

/** Where a tail may begin to read. A search for a text, a time or a step may need any part of the log. */
async function tailStart(
  { master }: ApiContext,
  { job, attempt, printed }: LoggedAttempt,
  task: number,
  { tail, stream, grep, since, step }: LogFilter,
): Promise<number> {
  if (tail === undefined || grep !== "" || since > 0 || step !== undefined) return 0;
  const { store } = master.keptLogs;
  const { end } = await store.extent({ job, task, attempt });
  // The log has lost its end, and only a read from the start can tell how much.
  if (end !== null && end < printed) return 0;
  return store.tailStart({ job, task, attempt, stream, lines: tail });
}

function masked(body: LogBody): LogBody {
  const erase = unmaskedEraser();
  return {
    write: (bytes) => body.write(erase(bytes)),
    begin: () => body.begin(),
    onStop: (listener) => body.onStop(listener),
  };
}

/** Aborts an incomplete response, so that the reader notices and resumes. */
function cutUnless(body: BodyStream, whole: boolean): void {
  if (!whole) body.stop();
}

function sentence(problem: string): string {
  return `${capitalized(problem)}.`;
}

function notThere(
  { master }: ApiContext,
  { job, attempt }: LoggedAttempt,
  task: number,
  why: string,
): SkeinError {
  if (!master.loop.leads) return notLeading(master);
  const message = `There is no log for attempt ${attempt} of ${job}/${task}: ${why}.`;
  return new SkeinError("not_found", message, { hint: "`skein task get` lists its attempts." });
}

/** The log of an input that a resumed map has skipped is that of the task that ran it (K17). */
async function findLog(context: ApiContext, job: number, task: number, wanted: number | undefined) {
  try {
    return { ran: await whereItRan(context, job, task, wanted), task };
  } catch (error) {
    const [facts] = isNotFound(error) ? await context.master.archive.facts(job, task) : [];
    const source = facts?.reusedFrom;
    if (!source) throw error;
    const earlier = await findJob(context, source.job);
    return { ran: await whereItRan(context, earlier, source.task, wanted), task: source.task };
  }
}

async function whereItRan(
  context: ApiContext,
  job: number,
  task: number,
  wanted: number | undefined,
): Promise<LoggedAttempt> {
  const latest = await readJob<LoggedAttempt>(
    context,
    job,
    (found, state) => {
      if (task >= found.tasks.count) throw noSuchTask(found.id, task);
      const member = memberAttempt(state, found, task);
      const worker =
        member?.worker ?? state.workers.get(workerOf(found.tasks, task))?.info.id ?? "";
      const live = stateOf(found.tasks, task) === taskState.assigned;
      const printed = member?.logBytes ?? 0;
      return { job: found.id, attempt: attemptOf(found.tasks, task), worker, live, printed };
    },
    ({ id }) => ({ job: id, attempt: 0, worker: "", live: false, printed: 0 }),
  );
  const isLatest = latest.worker !== "" && (wanted ?? latest.attempt) === latest.attempt;
  if (isLatest && latest.live) return latest;
  const { outcome, attempts } = await context.master.archive.task(job, task);
  // By default, show the attempt that produced the outcome, which need not be the latest (K5).
  if (wanted === undefined && outcome?.worker)
    return {
      ...latest,
      attempt: outcome.attempt,
      worker: outcome.worker,
      printed: outcome.logBytes,
    };
  const known = outcome ? [...attempts, outcome] : attempts;
  const ran = known.filter(({ worker }) => worker !== "").toSorted((a, b) => a.attempt - b.attempt);
  const attempt = isLatest ? latest.attempt : wanted;
  const found = attempt === undefined ? ran.at(-1) : ran.find((one) => one.attempt === attempt);
  const printed = found?.logBytes ?? (isLatest ? latest.printed : 0);
  if (isLatest) return { ...latest, printed };
  if (found) return { ...latest, attempt: found.attempt, worker: found.worker, printed };
  const what = wanted === undefined ? "It was not started" : `There is no attempt ${wanted}`;
  const name = `${latest.job}/${task}`;
  throw new SkeinError("not_found", `${what}: task ${name} has no log to show.`, {
    hint: `\`skein why ${name}\` explains its state, and lists its attempts.`,
  });
}
