// The calls about one queue. Those about its jobs select them with a term for the queue.

import { checkMethods } from "../../options/checker/check-call.ts";
import { parseDuration, type Duration } from "../../protocol/units/duration.ts";
import { invalid } from "../../protocol/errors.ts";
import { namePattern } from "../../protocol/ids.ts";
import type { JobCountsView } from "../../protocol/summary-views.ts";
import type { QueueView } from "../../protocol/views.ts";
import { producerPaths } from "../../protocol/producer-paths.ts";
import { unlessMissing } from "./named-job.ts";
import type { NamedQueue } from "./queue-types.ts";
import { callsOf } from "./requests.ts";
import { deleteJobs, listJobs, retryJobs } from "./selected-jobs.ts";
import { allStates, filterOf, nameHint, oneOf, type Selection } from "./selection-filter.ts";
import { queueSignatures } from "./signatures.ts";
import type { SendNamed } from "./tries.ts";

export function namedQueue(send: SendNamed, name: string): NamedQueue {
  // Such a queue would always look empty.
  if (typeof name !== "string" || !namePattern.test(name))
    throw invalid(`Invalid queue name ${name}.`, nameHint);
  const calls = callsOf(send, `queue ${name}`);
  const { read, change } = calls;
  const path = producerPaths.queue.replace(":queue", encodeURIComponent(name));
  const within = (given: Selection): Selection => ({ ...given, queue: name });
  const retry: NamedQueue["recover"] = async (request = {}, options) => {
    const { restartUndone, fromStart, dryRun, timeout, ...given } = request;
    const how = { ...options, restartUndone, fromStart, dryRun, timeout };
    return retryJobs(calls, within(given), how);
  };
  const queue: NamedQueue = {
    name,
    async counts(options) {
      const query = { filter: filterOf({ queue: name }), phases: true };
      const all = await read<Required<JobCountsView>>(producerPaths.jobCounts, query, options);
      const { succeeded, failed, cancelled } = all.states;
      return { ...(all.phases as NonNullable<typeof all.phases>), succeeded, failed, cancelled }; // they were asked for
    },
    list: async ({ after, limit, oldestFirst, callTimeout, signal, ...given } = {}) =>
      listJobs(calls, within(given), { after, limit, oldestFirst, callTimeout, signal }),
    settings: async (options) =>
      (await read<QueueView>(path, {}, options).catch(unlessMissing)) ?? {
        paused: false,
        pausedReason: null,
        runningMax: 0,
        queuedMax: 0,
      },
    async set({ keep, keepFailed, stallAfter, ...rest }, options) {
      const kept = { keepMs: msOf(keep, "keep"), keepFailedMs: msOf(keepFailed, "keepFailed") };
      const stallAfterMs = msOf(stallAfter, "stallAfter");
      await change("PATCH", path, { ...kept, stallAfterMs, ...rest }, options);
    },
    retry,
    recover: retry,
    async delete(given, options) {
      if (!given?.state) throw invalid("delete needs a state.", oneOf(allStates));
      return deleteJobs(calls, within(given), options);
    },
  };
  return checkMethods(queue, queueSignatures, "queue.");
}

function msOf(time: Duration | null | undefined, what: string): number | null | undefined {
  return time === null || time === undefined ? time : parseDuration(time, what);
}
