// The API client, with a typed method for each route of /v1. It handles failover, idempotency keys, and
// streams. Task definitions, bundles, and processes belong to the SDK.

import type { z } from "zod";
import type { Added, AddedList } from "../protocol/added.ts";
import type { MomentRoute } from "../protocol/past/as-of.ts";
import type { FoundRecord } from "../protocol/log-record.ts";
import type { IncidentView, ReportView } from "../protocol/past/incident-routes.ts";
import type { WhatIfInput, WhatIfView } from "../protocol/past/what-if-routes.ts";
import type { routes } from "../protocol/routes.ts";
import type { SubmitInput } from "../protocol/job-spec.ts";
import type {
  EventView,
  BulkView,
  JobView,
  ListedAttemptView,
  MastersView,
  QueueDetailView,
  QueueView,
  StatusView,
  JobLogsView,
  TaskDetailView,
  TaskView,
  versionSchema,
  WhyView,
  WorkerDetailView,
  WorkerView,
} from "../protocol/views.ts";
import { makeAsk, type AskRoute, type AskRequest, type RouteBody, type Query } from "./ask.ts";
import type { Looking } from "./ask.ts";
import type { FirstCall } from "./first-calls.ts";
import type { MomentReads, PastReads } from "./past-types.ts";
import type { LogsOptions, OutcomesOptions, PartOptions } from "./call-options.ts";
import type { At, SubmitOptions, WhyOptions } from "./call-options.ts";
import { Caller, type CallerOptions, type CallOptions } from "./calls.ts";
import { dataCalls, type DataClient } from "./data-calls.ts";
import { IdempotencyKeys, newClientId } from "./keys.ts";
import { clusterEvents, type ClusterEvent, type EventsOptions } from "./events.ts";
import { eventsType, outcomesType, pathOf, queryValues } from "./paths.ts";
import { lines, logRecords, outcomeEvents, type OutcomeEvent } from "./streams.ts";
import type { SubmitGroups, SubmittedGroup } from "./submit-groups.ts";
import { fetchTransport } from "./transport.ts";
import { payloadCalls, type PayloadClient } from "./payload-calls.ts";
import { pictureCalls, type PictureClient } from "./picture-calls.ts";
import type { BegunDrill } from "../protocol/past/drill-routes.ts";
import type { PoolAnswer } from "../protocol/services/pool-routes.ts";
import { scheduleCalls, type ScheduleClient } from "./service-calls.ts";
import { serviceCalls, type ServiceClient } from "./service-calls.ts";
import { tokenCalls, type TokenClient } from "./token-calls.ts";
import type { Transport, TransportResponse } from "./transport.ts";
import { abortReason } from "./wait.ts";

export interface ClientOptions extends Looking, Omit<CallerOptions, "transport"> {
  /** Defaults to the platform's fetch. */
  readonly transport?: Transport | undefined;
  /**
   * The id used in this client's idempotency keys: up to 64 letters, digits, _ and -. It is random by
   * default. Two clients must never use the same id at the same time.
   */
  readonly clientId?: string | undefined;
  /** Lets small submits share requests. The SDK passes the class, so that short commands do not load it. */
  readonly SubmitGroups?: typeof SubmitGroups | undefined;
}

/** One page of a list. `total` counts the matching items on all pages. */
export interface Page<Item> {
  readonly items: readonly Item[];
  readonly total: number;
  readonly nextCursor: string | null;
  /** The reason that the items or the total are incomplete. */
  readonly partial?: string;
}
/** A page of a list whose total may be unknown. */
export type UncountedPage<Item> = Omit<Page<Item>, "total"> & { readonly total: number | null };
export type VersionView = z.output<typeof versionSchema>;
/** A submitted job. After a waiting submit of one task, `outcome` is a base64 outcome stream. */
export type SubmittedView = JobView & {
  readonly outcome?: unknown;
  /** False if the key matched an existing job, which may be your own if a response was lost. */
  readonly isNew?: false;
  /** With `overlap: "skip"`: this is the earlier job. Do not send it parts, and do not close it. */
  readonly skipped?: true;
};

export type LoginCode = z.output<(typeof routes)["loginCode"]["answer"]>;
export type SteppedDown = z.output<(typeof routes)["stepDown"]["answer"]>;

/** A submit in wire format: a head (`submitSchema` without `inputs`) and verbatim input lines. */
export interface LinesSubmit {
  readonly head: Omit<SubmitInput, "inputs">;
  /** NDJSON, each line ended by a newline. */
  readonly lines: Uint8Array | string;
}

/**
 * A cluster's API. Every method accepts a signal, fails over between masters, and retries for up to
 * `retryMs`. Failures are SkeinErrors with a `code`. With `{ at }`, a read answers for that moment.
 */
export interface Client
  extends
    Pick<WholeClient, FirstCall>,
    Added<Omit<WholeClient, FirstCall | "names">>,
    AddedList<Pick<WholeClient, "names">> {}

/** A client that Skein has made. A mock of `Client` may lack the calls that came after 0.1.0. */
export interface WholeClient extends MomentReads<PresentClient>, Omit<PresentClient, MomentRoute> {}

/** A client that was created with `at`. */
export type PastClient = PastReads<PresentClient> & Omit<PresentClient, MomentRoute>;

/** The calls without `at`. */
export interface PresentClient
  extends PictureClient, PayloadClient, DataClient, ScheduleClient, ServiceClient, TokenClient {
  readonly clientId: string;
  /** Its token is the pass of an attempt, which sleeps while this client waits for a child. */
  readonly hasPass?: boolean;
  version(options?: CallOptions): Promise<VersionView>;
  /** Sends and receives padding, to test the network. */
  probe(body: RouteBody<"probe">, options?: CallOptions): Promise<{ readonly padding: string }>;
  status(options?: CallOptions): Promise<StatusView>;
  openapi(options?: CallOptions): Promise<unknown>;
  /** Submits a job. All retries use the same idempotency key. */
  submit(submit: SubmitInput | LinesSubmit, options?: SubmitOptions): Promise<SubmittedView>;
  /** Submits several small jobs in one request. Give each a key, because the call may be repeated. */
  submitJobs(
    body: RouteBody<"submitJobs">,
    options?: CallOptions,
  ): Promise<SubmittedGroup<SubmittedView>>;
  /** Adds part n of an open job's inputs: NDJSON, at most 256 KiB. */
  part(
    job: string,
    part: number,
    lines: Uint8Array | string,
    options?: PartOptions,
  ): Promise<{ readonly tasks: number }>;
  close(job: string, body?: RouteBody<"close">, options?: CallOptions): Promise<JobView>;
  jobs(query?: Partial<Query<"jobs">>, options?: CallOptions): Promise<Page<JobView>>;
  /** Gets one job. With `waitMs`, it first waits up to that long for the job to end. */
  job(
    job: string,
    options?: CallOptions & { readonly waitMs?: number | undefined },
  ): Promise<JobView>;
  cancelJob(job: string, body?: RouteBody<"cancelJob">, options?: CallOptions): Promise<JobView>;
  retryJob(job: string, options?: CallOptions): Promise<JobView>;
  /** Cancels all unfinished jobs that match a filter. With `dryRun`, it only lists them. */
  cancelJobs(body: RouteBody<"cancelJobs">, options?: CallOptions): Promise<BulkView>;
  /** Retries all matching jobs that ended without success. The call is idempotent across its own retries. */
  retryJobs(body: RouteBody<"retryJobs">, options?: CallOptions): Promise<BulkView>;
  /** Lists a job's active attempts, then its finished ones, newest first. */
  jobAttempts(
    job: string,
    query?: Partial<Query<"jobAttempts">>,
    options?: CallOptions,
  ): Promise<UncountedPage<ListedAttemptView>>;
  /** Finds tasks across all jobs that are not retired. The filter must name a state or a worker. */
  findTasks(query: Query<"findTasks">, options?: CallOptions): Promise<Page<TaskView>>;
  /** Streams outcomes as they are recorded. Each arrives once, even across reconnects. */
  outcomes(job: string, options?: OutcomesOptions): AsyncGenerator<OutcomeEvent, void, undefined>;
  /** Streams results as lines, in task order. */
  results(
    job: string,
    options?: CallOptions & { readonly from?: number; readonly follow?: boolean },
  ): AsyncGenerator<string, void, undefined>;
  tasks(
    job: string,
    query?: Partial<Query<"tasks">>,
    options?: CallOptions,
  ): Promise<Page<TaskView>>;
  task(job: string, task: number, options?: CallOptions): Promise<TaskDetailView>;
  cancelTask(
    job: string,
    task: number,
    body?: RouteBody<"cancelTask">,
    options?: CallOptions,
  ): Promise<TaskView>;
  /** Gives a task that asks another attempt. */
  retryTask(job: string, task: number, options?: CallOptions): Promise<TaskView>;
  /** Says that this attempt waits for a child, so that it lends its cpu and memory. It needs a pass. */
  waits(job: string, options?: CallOptions): Promise<{ readonly asleep: boolean }>;
  why(job: string, task: number, options?: WhyOptions): Promise<WhyView>;
  logs(
    job: string,
    task: number,
    options?: LogsOptions,
  ): AsyncGenerator<FoundRecord, void, undefined>;
  /** Gets a page of log lines from all attempts of a job, merged by time. */
  jobLogs(
    job: string,
    query?: Partial<Query<"jobLogs">>,
    options?: CallOptions,
  ): Promise<JobLogsView>;
  /** Rows of the timeline, newest first. */
  eventList(
    query?: Partial<Query<"events">>,
    options?: CallOptions,
  ): Promise<Page<EventView> & { readonly partial?: string }>;
  /** Streams live events until the signal is aborted or the iteration stops. */
  events(options?: EventsOptions & CallOptions): AsyncGenerator<ClusterEvent, void, undefined>;
  /** Incidents, newest first; by default those of the last week. */
  incidents(
    query?: Query<"incidents">,
    options?: CallOptions,
  ): Promise<{ readonly items: readonly IncidentView[]; readonly partial?: string }>;
  /** The report on one incident, or on a span; by default on the last hour. */
  report(query?: Query<"report">, options?: CallOptions): Promise<ReportView>;
  /** A one-time code that opens the dashboard in a browser. */
  loginCode(options?: CallOptions): Promise<LoginCode>;
  workers(query?: Partial<Query<"workers">>, options?: CallOptions): Promise<Page<WorkerView>>;
  worker(worker: string, options?: CallOptions): Promise<WorkerDetailView>;
  workerAttempts(
    worker: string,
    query?: Partial<Query<"workerAttempts">>,
    options?: CallOptions,
  ): Promise<UncountedPage<ListedAttemptView>>;
  /** Stops giving the worker new work without making it exit. `undo` reverses this. */
  cordonWorker(
    worker: string,
    body?: RouteBody<"cordonWorker">,
    options?: CallOptions,
  ): Promise<WorkerView>;
  /** Removes a lost or gone worker. */
  /** Without `force`, a worker that may have the last copy of needed data is refused. */
  forgetWorker(worker: string, options?: CallOptions & { readonly force?: boolean }): Promise<void>;
  drainWorker(
    worker: string,
    body?: RouteBody<"drainWorker">,
    options?: CallOptions,
  ): Promise<WorkerView>;
  /** What `skein autoscale` says each second. */
  poolBeat(pool: string, beat: RouteBody<"poolBeat">, options?: CallOptions): Promise<PoolAnswer>;
  /** What `skein drill` says first and last. Both calls can be repeated. */
  beginDrill(id: string, body: RouteBody<"beginDrill">, options?: CallOptions): Promise<BegunDrill>;
  endDrill(id: string, options?: CallOptions): Promise<{ readonly id: string }>;
  /** Lists the masters as the responding master sees them. The client also learns their addresses. */
  masters(options?: CallOptions): Promise<MastersView>;
  /** Makes the leader hand over to a standby. Pass the term, so that a retry does not hand over twice. */
  stepDown(body: RouteBody<"stepDown">, options?: CallOptions): Promise<SteppedDown>;
  queues(query?: Partial<Query<"queues">>, options?: CallOptions): Promise<Page<QueueView>>;
  queue(queue: string, options?: CallOptions): Promise<QueueDetailView>;
  /** Replays a past load with other workers or queues. It changes nothing, and can take a minute. */
  whatIf(body?: WhatIfInput, options?: CallOptions): Promise<WhatIfView>;
  setQueue(queue: string, body: RouteBody<"setQueue">, options?: CallOptions): Promise<QueueView>;
}

/**
 * A client of a cluster.
 *
 * @example
 * const client = createClient({ masters: ["http://127.0.0.1:7420"], token });
 * const { items } = await client.jobs({ filter: "state:failed created>2h" });
 */
export function createClient(options: ClientOptions & { readonly at: At }): PastClient;
export function createClient(options: ClientOptions): WholeClient;
/** A mock of this function follows its last signature, so it may return any `Client`. */
export function createClient(options: ClientOptions): Client;
export function createClient(options: ClientOptions): Client | PastClient {
  const { clientId = newClientId(), transport = fetchTransport } = options;
  const caller = new Caller({ ...options, transport });
  const keys = new IdempotencyKeys(clientId);
  const ask = makeAsk(caller, options);
  return {
    clientId,
    ...(caller.hasPass && { hasPass: true }),
    ...readCalls(ask),
    ...pictureCalls(ask),
    ...tokenCalls(ask),
    ...masterCalls(ask, caller),
    ...changeCalls(ask, keys, options.SubmitGroups && new options.SubmitGroups(ask)),
    ...streamCalls(caller),
    ...payloadCalls(ask, caller),
    ...dataCalls(ask, caller, keys),
    ...serviceCalls(ask, keys),
    ...scheduleCalls(ask, keys),
  } satisfies PresentClient;
}

/** The extra time allowed for a bulk change, which may have millions of jobs. */
const bulkMs = 24 * 3_600_000;
/** The extra time allowed for a master to read its history: `pastTurnMs` and `pastAnswerMs`. */
const reportMs = 130_000;
/** A stream that sends nothing for this long, not even a heartbeat, is reopened. */
const streamSilenceMs = 45_000;
/** The event stream has a heartbeat every second, so its timeout is shorter. */
const eventsSilenceMs = 10_000;

function readCalls(ask: AskRoute) {
  return {
    version: (options) => ask("version", {}, options),
    probe: (body, options) => ask("probe", { json: body }, options),
    status: (options) => ask("status", {}, options),
    openapi: (options) => ask("openapi", {}, options),
    jobs: (query, options) => ask("jobs", { query: queryValues(query) }, options),
    job: (job, options = {}) => {
      const { waitMs } = options;
      return ask("job", { params: { job }, query: { wait: waitMs }, waitMs }, options);
    },
    jobLogs: (job, query, options) =>
      ask("jobLogs", { params: { job }, query: queryValues(query) }, options),
    tasks: (job, query, options) =>
      ask("tasks", { params: { job }, query: queryValues(query) }, options),
    task: (job, task, options) => ask("task", { params: { job, task } }, options),
    why: (job, task, options) =>
      ask(
        "why",
        { params: { job, task }, query: { waited: options?.waited || undefined } },
        options,
      ),
    eventList: (query, options) => ask("events", { query: queryValues(query) }, options),
    incidents: (query, options) =>
      ask("incidents", { query: queryValues(query), waitMs: reportMs }, options),
    report: (query, options) =>
      ask("report", { query: queryValues(query), waitMs: reportMs }, options),
    workers: (query, options) => ask("workers", { query: queryValues(query) }, options),
    worker: (worker, options) => ask("worker", { params: { worker } }, options),
    workerAttempts: (worker, query, options) =>
      ask("workerAttempts", { params: { worker }, query: queryValues(query) }, options),
    jobAttempts: (job, query, options) =>
      ask("jobAttempts", { params: { job }, query: queryValues(query) }, options),
    findTasks: (query, options) => ask("findTasks", { query: queryValues(query) }, options),
    queue: (queue, options) => ask("queue", { params: { queue } }, options),
    queues: (query, options) => ask("queues", { query: queryValues(query) }, options),
  } satisfies Partial<PresentClient>;
}

function masterCalls(ask: AskRoute, caller: Caller) {
  return {
    masters: async (options) => {
      const view = await ask<MastersView>("masters", {}, options);
      caller.learn(
        view.items.filter(({ state }) => state !== "away").map(({ address }) => address),
      );
      return view;
    },
    loginCode: (options) => ask("loginCode", { json: {} }, options),
    stepDown: (body, options) => ask("stepDown", { json: body }, options),
    beginDrill: (drill, json, options) => ask("beginDrill", { params: { drill }, json }, options),
    endDrill: (drill, options) => ask("endDrill", { params: { drill } }, options),
    whatIf: async (body = {}, options = {}) =>
      (await import("./past-calls.ts")).askWhatIf(caller, body, options),
  } satisfies Partial<PresentClient>;
}

function changeCalls(ask: AskRoute, keys: IdempotencyKeys, groups?: SubmitGroups<SubmittedView>) {
  return {
    submit: async (submit, options = {}) => {
      const { waitMs } = options;
      if (options.signal?.aborted) throw abortReason(options.signal);
      const { traceparent } = options;
      const headers = traceparent === undefined ? undefined : { traceparent };
      const { json, lines } = submitBody(submit);
      const send = async (key?: string) => {
        const keyed = { query: { wait: waitMs }, waitMs, headers, json, lines, key };
        // A group cannot wait, retry or abort for one of its members.
        const isPlain = (waitMs ?? options.retryMs ?? options.signal) === undefined;
        if (groups && isPlain) return groups.submit(keyed);
        try {
          return await ask<SubmittedView>("submit", keyed, options);
        } catch (error) {
          if (options.cancelOnAbort && options.signal?.aborted) await revoke(ask, keyed);
          throw error;
        }
      };
      // A user's key already makes the request safe to retry.
      const { key } = "head" in submit ? submit.head : submit;
      if (key !== undefined) return send();
      return options.requestKey ? send(options.requestKey) : keys.use(options.signal, send);
    },
    submitJobs: (body, options) => ask("submitJobs", { json: body }, options),
    part: (job, part, body, options = {}) => {
      const { payloads = [], first } = options;
      const query = { payloads: payloads.length > 0 ? payloads.join(",") : undefined, first };
      return ask("part", { params: { job, part }, query, lines: body }, options);
    },
    close: (job, body = {}, options) => ask("close", { params: { job }, json: body }, options),
    cancelJob: (job, body = {}, options) =>
      ask("cancelJob", { params: { job }, json: body }, options),
    retryJob: (job, options = {}) =>
      keys.use(options.signal, (key) =>
        ask<JobView>("retryJob", { params: { job }, json: {}, key }, options),
      ),
    cancelJobs: (body, options) => ask("cancelJobs", { json: body, waitMs: bulkMs }, options),
    retryJobs: (body, options = {}) =>
      keys.use(options.signal, (key) =>
        ask<BulkView>("retryJobs", { json: body, key, waitMs: bulkMs }, options),
      ),
    cordonWorker: (worker, body = {}, options) =>
      ask("cordonWorker", { params: { worker }, json: body }, options),
    forgetWorker: async (worker, options) => {
      const query = options?.force ? { force: true } : {};
      await ask("forgetWorker", { params: { worker }, query }, options);
    },
    cancelTask: (job, task, body = {}, options) =>
      ask("cancelTask", { params: { job, task }, json: body }, options),
    retryTask: (job, task, options = {}) =>
      keys.use(options.signal, (key) =>
        ask<TaskView>("retryTask", { params: { job, task }, json: {}, key }, options),
      ),
    waits: (job, options) => ask("waits", { params: { job } }, options),
    drainWorker: (worker, body = {}, options) =>
      ask("drainWorker", { params: { worker }, json: body }, options),
    poolBeat: (pool, json, options) => ask("poolBeat", { params: { pool }, json }, options),
    setQueue: (queue, body, options) => ask("setQueue", { params: { queue }, json: body }, options),
  } satisfies Partial<PresentClient>;
}

/** Cancels the job of an aborted submit. Resubmitting with the same key finds the job or creates it. */
async function revoke(ask: AskRoute, request: AskRequest): Promise<void> {
  const options = { retryMs: 5_000 };
  try {
    const job = await ask<SubmittedView>("submit", { ...request, query: {}, waitMs: 0 }, options);
    if (job.skipped) return;
    const json = { reason: "its client aborted the submit" };
    await ask("cancelJob", { params: { job: job.id }, json }, options);
  } catch {
    // Best effort: the caller gets the abort error whether or not the cluster is reachable.
  }
}

function submitBody(submit: SubmitInput | LinesSubmit): AskRequest {
  if (!("head" in submit)) return { json: submit };
  const head = `${JSON.stringify(submit.head)}\n`;
  if (typeof submit.lines === "string") return { lines: head + submit.lines };
  const headBytes = new TextEncoder().encode(head);
  const all = new Uint8Array(headBytes.length + submit.lines.length);
  all.set(headBytes);
  all.set(submit.lines, headBytes.length);
  return { lines: all };
}

function streamCalls(caller: Caller) {
  const open = (path: string, options: CallOptions, headers: Readonly<Record<string, string>>) =>
    caller.call<TransportResponse>(
      { method: "GET", path, headers, silenceMs: streamSilenceMs, streams: true },
      options,
      async (response) => response,
    );
  return {
    outcomes: (job, options = {}) => {
      const follow = options.follow ?? false;
      const query = { follow: follow ? "1" : "0" };
      return outcomeEvents(
        (after) =>
          open(pathOf("outcomes", { job }, { after, ...query }), options, { accept: outcomesType }),
        { signal: options.signal, after: options.after, follow },
      );
    },
    events: (options = {}) => {
      const topics = options.topics?.join(",");
      return clusterEvents(
        (place) =>
          caller.call<TransportResponse>(
            {
              method: "GET",
              path: pathOf("events", {}, { ...place, topics }),
              headers: { accept: eventsType },
              silenceMs: eventsSilenceMs,
              streams: true,
            },
            options,
            async (response) => response,
          ),
        options,
      );
    },
    results: (job, options = {}) => {
      const follow = options.follow ? "1" : "0";
      return lines(
        (from) =>
          open(pathOf("results", { job }, { from, follow }), options, {
            accept: "application/x-ndjson",
          }),
        { signal: options.signal, from: options.from },
      );
    },
    logs: (job, task, options = {}) => {
      const { grep, since, tail: last } = options;
      // Positions count both streams, so a plain read fetches both. Search results carry their own positions.
      const searches = grep !== undefined || since !== undefined || last !== undefined;
      const stream = searches ? (options.stream ?? "both") : "both";
      const query = { stream, follow: options.follow ? "1" : "0", grep, since };
      return logRecords(
        (from, attempt, tail) =>
          open(pathOf("logs", { job, task }, { ...query, from, attempt, tail }), options, {
            accept: "application/octet-stream",
          }),
        options,
      );
    },
  } satisfies Partial<PresentClient>;
}
