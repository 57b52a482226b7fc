// The calls about one queue. They use the routes that take a filter on jobs, with a term for the queue.

import { parseDuration, type Duration } from "../../protocol/data/duration.ts";
import { invalid } from "../../protocol/errors.ts";
import { namePattern } from "../../protocol/ids.ts";
import type { JobCountsView } from "../../protocol/summary-views.ts";
import type { JobView, QueueView } from "../../protocol/views.ts";
import { producerPaths } from "../paths.ts";
import { unlessMissing } from "./named-job.ts";
import type { NamedQueue, QueueBulkResult, QueuedJob, QueueListOptions } from "./queue-types.ts";
import { callsOf, type Page } from "./requests.ts";
import type { SendNamed } from "./tries.ts";
import type { NamedCallOptions } from "./types.ts";
import type { jobPhases } from "../../protocol/model.ts";
import type { BulkView } from "../../protocol/routes/bulk-view.ts";

/** A request for this many takes a fraction of a second, so it fits well within `callTimeout`. */
const jobsAtOnce = 200;
const retriable = ["failed", "cancelled"];
const ends = [...retriable, "succeeded"];
// Importing this list would add the entire model to the producer's bundle.
// oxfmt-ignore
const phases: typeof jobPhases = ["ready", "running", "delayed", "retrying", "suspended", "held", "blocked", "open"];
const states = [...phases, ...ends];

type Filter = Pick<QueueListOptions, "state" | "task" | "olderThan">;

export function namedQueue(send: SendNamed, name: string): NamedQueue {
  // Such a queue would always look empty.
  if (typeof name !== "string" || !namePattern.test(name))
    throw invalid(`Invalid queue name ${name}.`, "Use letters, digits and _ . : @ # -.");
  const { read, change } = callsOf(send, `queue ${name}`);
  const path = producerPaths.queue.replace(":queue", encodeURIComponent(name));
  const changeAll = async (to: string, json: object, { ...options }: NamedCallOptions = {}) => {
    const ask = (more: object) => change<BulkView>("POST", to, { ...json, ...more }, options);
    // The dry run finds the newest job, so that no later request takes a job that was created after it.
    const plan = await ask({ dryRun: true, limit: 1 });
    let done = 0;
    const refused: QueueBulkResult["refused"] = [];
    for (let { upTo, after } = plan; upTo;) {
      const part = await ask({ upTo, after, limit: jobsAtOnce });
      done += part.done;
      for (const { id: jobId, code, message = "" } of part.items)
        if (code) refused.push({ jobId, code, message });
      upTo = part.next;
      after = part.after;
    }
    return { done, refused, ...(plan.note && { note: plan.note }) };
  };
  return {
    name,
    async counts(options) {
      const query = { filter: filterOf(name, {}), phases: true };
      const all = await read<Required<JobCountsView>>(producerPaths.jobCounts, query, options);
      const { succeeded, failed, cancelled } = all.states;
      return { ...(all.phases as NonNullable<typeof all.phases>), succeeded, failed, cancelled }; // they were asked for
    },
    async list({ after, limit, oldestFirst, callTimeout, signal, ...given } = {}) {
      const sort = oldestFirst ? "created" : undefined;
      const query = { filter: filterOf(name, given), values: true, cursor: after, limit, sort };
      const page = await read<Page<JobView>>(producerPaths.jobs, query, { callTimeout, signal });
      return { jobs: page.items.map(jobOf), total: page.total, next: page.nextCursor ?? undefined };
    },
    settings: async (options) =>
      (await read<QueueView>(path, {}, options).catch(unlessMissing)) ?? {
        paused: false,
        pausedReason: null,
        runningMax: 0,
        queuedMax: 0,
      },
    async set({ keep, keepFailed, ...rest }, options) {
      const kept = { keepMs: msOf(keep, "keep"), keepFailedMs: msOf(keepFailed, "keepFailed") };
      await change("PATCH", path, { ...kept, ...rest }, options);
    },
    async retry({ state = "failed", ...rest } = {}, options) {
      const filter = `${filterOf(name, { ...rest, state }, retriable)} child:false`;
      return changeAll(producerPaths.retryJobs, { filter }, options);
    },
    async delete(given, options) {
      if (!given?.state) throw invalid("delete needs a state.", oneOf(states));
      const json = { filter: filterOf(name, given), onlyUnchanged: true };
      return changeAll(producerPaths.deleteJobs, json, options);
    },
  };
}

/** A misspelled field would otherwise widen a deletion. */
function filterOf(queue: string, given: Filter, allowed = states): string {
  const { state, task, olderThan, ...rest } = given;
  const [wrong] = Object.keys(rest);
  if (wrong) throw invalid(`Unknown option ${wrong}.`, oneOf(["state", "task", "olderThan"]));
  const hasEnded = ends.includes(state ?? "");
  // A retry stands for its original, which would otherwise remain failed whatever became of the work.
  let filter = `queue:${queue} retried:false`;
  if (state !== undefined) {
    if (!allowed.includes(state)) throw invalid(`Invalid state ${state}.`, oneOf(allowed));
    filter += ` ${hasEnded ? "state" : "phase"}:${state}`;
  }
  if (task !== undefined) filter += ` task:${JSON.stringify(task)}`;
  if (olderThan === undefined) return filter;
  return `${filter} ${hasEnded ? "ended" : "created"}<${parseDuration(olderThan, "olderThan")}ms`;
}

function jobOf({ values, ...job }: JobView): QueuedJob {
  const { id: jobId, callerId: id, phase, state } = job;
  // Only an unfinished job has a phase, and responses are trusted.
  return { ...job, ...values, id, jobId, state: phase ?? state } as QueuedJob;
}

function msOf(time: Duration | null | undefined, what: string): number | null | undefined {
  return time === null || time === undefined ? time : parseDuration(time, what);
}

function oneOf(words: readonly string[]): string {
  return `Use one of ${words.join(", ")}.`;
}
