// The calls about one queue. They use the routes that take a filter on jobs, with a term for the queue.

import { parseDuration, type Duration } from "../../protocol/data/duration.ts";
import { invalid } from "../../protocol/errors.ts";
import { namePattern } from "../../protocol/ids.ts";
import type { JobCountsView } from "../../protocol/summary-views.ts";
import type { JobView, QueueView } from "../../protocol/views.ts";
import { inParts, type AskBulk } from "../bulk-parts.ts";
import { producerPaths } from "../paths.ts";
import { planRecovery, runRecovery } from "../recovery.ts";
import { unlessMissing } from "./named-job.ts";
import type { NamedQueue, QueueBulkResult, QueuedJob, QueueListOptions } from "./queue-types.ts";
import { callsOf, type Page } from "./requests.ts";
import type { SendNamed } from "./tries.ts";
import type { NamedCallOptions } from "./types.ts";
import type { jobPhases } from "../../protocol/model.ts";
import type { BulkItem, BulkView } from "../../protocol/routes/bulk-view.ts";

const undoneAdvice =
  "To retry the jobs that have an undo, call recover({ restartUndone: true }), which starts them over after their undos have succeeded.";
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
  const asking =
    (to: string, json: object, { callTimeout, signal }: NamedCallOptions = {}): AskBulk =>
    (more) =>
      change<BulkView>("POST", to, { ...json, ...more }, { callTimeout, signal });
  const toRetry = ({ state = "failed", ...rest }: Partial<Filter>) =>
    `${filterOf(name, { ...rest, state }, retriable)} child:false`;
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
    async retry({ fromStart, dryRun, ...given } = {}, options) {
      const json = { filter: toRetry(given), fromStart, dryRun };
      const { items, note } = await inParts(asking(producerPaths.retryJobs, json, options));
      const isUndone = items.some(({ ok, undone }) => undone && !ok);
      return resultOf(items, note, isUndone && !fromStart ? undoneAdvice : undefined);
    },
    async recover({ restartUndone, overtakenUndos, dryRun, timeout, ...given } = {}, options) {
      const ask = asking(producerPaths.retryJobs, {}, options);
      const timeoutMs = timeout === undefined ? undefined : parseDuration(timeout, "timeout");
      const choices = { restartUndone, overtakenUndos };
      const plan = await planRecovery(ask, { filter: toRetry(given) }, choices);
      const wait = { timeoutMs, signal: options?.signal };
      const { jobs, undos, note } = dryRun ? plan : await runRecovery(ask, plan, wait);
      const restarted = jobs.filter(({ ok, undone }) => ok && undone).map(({ id }) => id);
      return { ...resultOf(jobs, note), restarted, undos };
    },
    async delete(given, options) {
      if (!given?.state) throw invalid("delete needs a state.", oneOf(states));
      const json = { filter: filterOf(name, given), onlyUnchanged: true };
      const { items, done, note } = await inParts(asking(producerPaths.deleteJobs, json, options));
      // After a failover, the items may lack jobs that an earlier try has deleted.
      return { ...resultOf(items, note), done };
    },
  };
}

function resultOf(items: readonly BulkItem[], ...notes: (string | undefined)[]): QueueBulkResult {
  const refused = items.flatMap(({ id: jobId, code, message = "" }) =>
    code ? [{ jobId, code, message }] : [],
  );
  const warnings = items.flatMap(({ id: jobId, warnings: all = [] }) =>
    all.map((message) => ({ jobId, message })),
  );
  const note = notes.filter(Boolean).join(" ");
  const done = items.length - refused.length;
  return { done, refused, ...(warnings.length > 0 && { warnings }), ...(note && { note }) };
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
