// The calls that enqueue jobs by name, and that read and change them. Each is one request. Programs usually take
// the producer instead, which shares requests and makes ids.

import type { JobView } from "../protocol/views.ts";
import type { Answer, AskRoute, RouteBody } from "./ask.ts";
import type { CallOptions } from "./calls.ts";
import type { IdempotencyKeys } from "./keys.ts";

type Waiting = CallOptions & { readonly waitMs?: number | undefined };

/** `id` is the caller's id, and `job` is the one that Skein made. */
export interface NamedClient {
  /** Enqueues up to 1,000 jobs. Give each an id, because the call may be repeated. */
  enqueue(body: RouteBody<"enqueue">, options?: CallOptions): Promise<Answer<"enqueue">>;
  namedJob(task: string, id: string, options?: Waiting): Promise<JobView>;
  namedResult(task: string, id: string, options?: Waiting): Promise<Answer<"namedResult">>;
  cancelNamedJob(
    task: string,
    id: string,
    body?: RouteBody<"cancelNamedJob">,
    options?: CallOptions,
  ): Promise<JobView>;
  retryNamedJob(
    task: string,
    id: string,
    body?: RouteBody<"retryNamedJob">,
    options?: CallOptions,
  ): Promise<JobView>;
  changeNamedJob(
    task: string,
    id: string,
    body: RouteBody<"changeNamedJob">,
    options?: CallOptions,
  ): Promise<JobView>;
  /** Gives a named job that does not run another time or priority. */
  changeJob(job: string, body: RouteBody<"changeJob">, options?: CallOptions): Promise<JobView>;
}

export function namedCalls(ask: AskRoute, keys: IdempotencyKeys) {
  const waiting = (task: string, id: string, { waitMs }: Waiting = {}) => {
    return { params: { task, id }, query: { wait: waitMs }, waitMs };
  };
  return {
    enqueue: (json, options) => ask("enqueue", { json }, options),
    namedJob: (task, id, options) => ask("namedJob", waiting(task, id, options), options),
    namedResult: (task, id, options) => ask("namedResult", waiting(task, id, options), options),
    cancelNamedJob: (task, id, json = {}, options) =>
      ask("cancelNamedJob", { params: { task, id }, json }, options),
    retryNamedJob: (task, id, json = {}, options) =>
      keys.use(options?.signal, (key) =>
        ask("retryNamedJob", { params: { task, id }, json, key }, options),
      ),
    changeNamedJob: (task, id, json, options) =>
      keys.use(options?.signal, (key) =>
        ask("changeNamedJob", { params: { task, id }, json, key }, options),
      ),
    changeJob: (job, json, options) =>
      keys.use(options?.signal, (key) => ask("changeJob", { params: { job }, json, key }, options)),
  } satisfies NamedClient;
}
