// Simulates the leader for a task's calls to other jobs under `runTask`. It records each change, and keeps enough state
// to respond to later calls as a cluster would.
//
// No other job runs here. Any job that the task refers to is assumed to exist, and waits until the task cancels or
// deletes it. A filter matches no job.

import type { JobToEnqueue } from "../client/named/types.ts";
import type { NamedRequest } from "../client/named/tries.ts";
import { producerPaths } from "../protocol/producer-paths.ts";
import { checkEventSize } from "../protocol/apps/event-size.ts";
import { eventConflict } from "../protocol/apps/keep-first.ts";
import { decodeValue } from "../values/decode.ts";
import { encodeValue } from "../values/encode.ts";
import { isSameJson } from "../values/same-value.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { NamedResult } from "../protocol/wait-records.ts";
import type { BulkView } from "../protocol/routes/bulk-view.ts";
import type { ErasureView } from "../protocol/routes/tenant-routes.ts";
import type { JobView } from "../protocol/views.ts";
import { toTaskError } from "../worker/outcomes/task-errors.ts";
import { MemorySchedules } from "./memory-schedules.ts";
import type { JobCall, RunTaskOptions } from "./run-task-types.ts";

type Fields = Readonly<Record<string, unknown>>;

export interface MemoryJob {
  readonly task: string;
  readonly id: string;
  readonly jobId: string;
  /** Set if the task has enqueued it. */
  readonly enqueued: JobToEnqueue | undefined;
  state: "waiting" | "cancelled" | "deleted";
  /** JSON, by the names of the events. */
  readonly events: Map<string, string>;
}

const noMatch: BulkView = { matched: 0, done: 0, dryRun: true, upTo: 1, items: [] };

export class MemoryJobs {
  readonly enqueued: JobToEnqueue[] = [];
  readonly calls: JobCall[] = [];
  readonly #jobs: MemoryJob[] = [];
  readonly #schedules = new MemorySchedules(this.calls);
  readonly #stubs: NonNullable<RunTaskOptions["children"]>;

  constructor(stubs: RunTaskOptions["children"] = {}) {
    this.#stubs = stubs;
  }

  /** The job that has the id now. */
  find(task: string, id: string): MemoryJob | undefined {
    return this.#jobs.findLast((job) => job.task === task && job.id === id);
  }

  add(task: string, id: string, enqueued?: JobToEnqueue): MemoryJob {
    const jobId = (this.#jobs.length + 2).toString(16).padStart(16, "0");
    const job: MemoryJob = { task, id, jobId, enqueued, state: "waiting", events: new Map() };
    this.#jobs.push(job);
    if (enqueued) this.enqueued.push(enqueued);
    return job;
  }

  /** Responds to any request but an enqueue. */
  async respond({ method, path: url, body = "{}" }: NamedRequest): Promise<unknown> {
    const [path = "", query] = url.split("?");
    const [subject, name = "", , id = "", ...rest] = path
      .split("/")
      .slice(2)
      .map(decodeURIComponent);
    // The cast is safe, because the producer encoded this body.
    const fields = decodeValue(body) as Fields;
    if (path === producerPaths.cancelJobs) return this.#bulk("cancelJobs", fields);
    if (path === producerPaths.deleteJobs) return this.#bulk("deleteJobs", fields);
    if (path === producerPaths.retryJobs) return this.#retryJobs(fields);
    if (path === producerPaths.eraseTenant) return this.#erase(fields);
    if (subject === "tasks") {
      const job = this.#existing(name, id, new URLSearchParams(query).get("job"));
      return this.#ofJob(job, method, rest, fields);
    }
    if (subject === "schedules") return this.#schedules.respond(method, name, fields);
    if (subject === "jobs" && method === "DELETE") return this.#delete(name);
    if (subject === "subscriptions") throw noCluster("list or end subscriptions");
    if (path === producerPaths.followJobs) throw noCluster("follow jobs");
    if (subject !== "queues" || method !== "PATCH") throw noCluster("list jobs or read a queue");
    this.calls.push({ call: "setQueue", name, settings: fields });
    return {};
  }

  /** A replay of `result` names the job that it has read. */
  #existing(task: string, id: string, jobId: string | null): MemoryJob {
    const earlier = this.#jobs.find((one) => one.jobId === jobId);
    const job = earlier ?? this.find(task, id) ?? this.add(task, id);
    if (job.state !== "deleted") return job;
    throw new SkeinError("not_found", `Task ${task} has no job with the id ${JSON.stringify(id)}.`);
  }

  #ofJob(job: MemoryJob, method: string, [action, name = ""]: string[], options: Fields) {
    const { task, id } = job;
    if (action === "result") return this.#result(job);
    if (action === "stream") throw noCluster("read the stream of another job");
    if (action === "events") return { outcome: this.#send(job, name, options) };
    if (action === "retry") {
      this.calls.push({ call: "retry", task, id, options });
      return viewOf(this.add(task, id));
    }
    if (action === "cancel") {
      this.calls.push({ call: "cancel", task, id });
      job.state = "cancelled";
    }
    if (method === "PATCH") this.calls.push({ call: "change", task, id, options });
    return viewOf(job);
  }

  async #result({ task, jobId, state, enqueued }: MemoryJob): Promise<NamedResult> {
    if (state === "cancelled") return { jobId, state };
    if (!Object.hasOwn(this.#stubs, task)) {
      throw new SkeinError(
        "usage",
        `runTask does not run the job of ${task}, so it has no result.`,
        {
          hint: `Pass a stub, as in { children: { ${task}: (input) => result } }.`,
        },
      );
    }
    try {
      // The test has chosen the stub's type.
      const result: unknown = await this.#stubs[task]?.(enqueued?.input as never);
      return { jobId, state: "succeeded", encoded: encodeValue(result ?? null) };
    } catch (error) {
      return { jobId, state: "failed", error: toTaskError(error) };
    }
  }

  #send({ task, id, state, events }: MemoryJob, name: string, { value = true, keepFirst }: Fields) {
    const [first, json] = [events.get(name), encodeValue(value)];
    checkEventSize(Buffer.byteLength(json));
    if (first !== undefined) {
      if (keepFirst || isSameJson(first, json)) return "duplicate";
      throw eventConflict(name, "with another value");
    }
    this.calls.push({ call: "send", task, id, name, value });
    if (state === "cancelled") return "late";
    events.set(name, json);
    return "accepted";
  }

  #delete(jobId: string): object {
    for (const job of this.#jobs.filter((one) => one.jobId === jobId)) {
      this.calls.push({ call: "delete", task: job.task, id: job.id });
      job.state = "deleted";
    }
    return {};
  }

  #erase({ dryRun, ...options }: Fields): ErasureView {
    const tenant = String(options["tenant"]);
    if (!dryRun) this.calls.push({ call: "erase", ...options, tenant });
    const copiesExpireAt = dryRun ? null : new Date().toISOString();
    return { tenant, done: true, jobs: 0, schedules: 0, outboxRows: 0, copiesExpireAt };
  }

  /**
   * Lists each call once, although a cancel or a deletion first sends a dry run, and a cancel sends a final request for
   * the children.
   */
  #bulk(call: "cancelJobs" | "deleteJobs", fields: Fields): BulkView {
    const [terms, dryRun] = [String(fields["filter"]), fields["dryRun"] === true];
    if (!dryRun && !terms.endsWith(" child:true"))
      this.calls.push({ call, filter: terms.replace(/ child:false$/, "") });
    return { ...noMatch, dryRun };
  }

  /**
   * With an empty plan, a retry sends the same requests as its dry run, so the two could not be distinguished. The plan
   * therefore contains a dummy undo whose id is the filter. It appears in no result, and only a real retry sends a second
   * request for it.
   */
  #retryJobs({ filter, ids }: Fields): BulkView {
    if (!Array.isArray(ids))
      return { ...noMatch, items: [{ id: String(filter), ok: true, isUndo: true, undos: [] }] };
    this.calls.push({ call: "retryJobs", filter: String(ids[0]) });
    return noMatch;
  }
}

export function noCluster(act: string): SkeinError {
  return new SkeinError("usage", `runTask has no cluster, so the task cannot ${act}.`, {
    hint: "Stub the step with `steps`, or pass the connection of startTestCluster() as { context: { skein } }.",
  });
}

function viewOf({ task, id, jobId, state, enqueued }: MemoryJob): JobView {
  const [now, isCancelled] = [new Date().toISOString(), state === "cancelled"];
  const { queue = "default", priority = 0, labels = {}, tenant } = enqueued ?? {};
  const none = { waiting: 0, ready: 0, backoff: 0, assigned: 0, succeeded: 0, failed: 0 };
  // oxfmt-ignore
  return {
    id: jobId, number: Number.parseInt(jobId, 16), callerId: id, task, kind: "function",
    queue, priority, labels, ...(typeof tenant === "string" && { tenant }),
    namespace: "default", by: "test", parent: null, retryOf: null, after: [], reason: null,
    tasks: 1, open: false, attempts: 0, attemptsLost: 0, runMs: 0, retired: false,
    created: now, started: null, ended: isCancelled ? now : null,
    ...(isCancelled ? { state: "cancelled" } : { state: "waiting", phase: "ready" }),
    counts: { ...none, ready: Number(!isCancelled), cancelled: Number(isCancelled) },
  };
}
