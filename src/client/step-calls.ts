// The calls about steps and events.

import type { StepsView } from "../protocol/apps/step-views.ts";
import type { EventOutcome } from "../protocol/model.ts";
import type { Answer, AskRoute, RouteBody } from "./ask.ts";
import type { CallOptions } from "./calls.ts";

/** Without `add`, the leader holds the request for `wait` milliseconds, or until there is a new record. */
export type AttemptStepsBody = RouteBody<"attemptSteps"> & { readonly wait?: number | undefined };

export interface StepClient {
  /** The steps, waits and events of a job's task, which is task 0 by default. */
  steps(
    job: string,
    options?: CallOptions & { readonly task?: number | undefined },
  ): Promise<StepsView>;
  /** Sends an event to a job. After a lost response, the outcome of the repeat is `duplicate`. */
  sendEvent(
    job: string,
    name: string,
    body?: RouteBody<"sendEvent">,
    options?: CallOptions,
  ): Promise<{ readonly outcome: EventOutcome }>;
  /** Like `sendEvent`, for the job of a task that has a caller's id. */
  sendNamedEvent(
    job: { readonly task: string; readonly id: string },
    name: string,
    body?: RouteBody<"sendNamedEvent">,
    options?: CallOptions,
  ): Promise<{ readonly outcome: EventOutcome }>;
  /** Records and reads the steps of the task whose pass this client has. */
  attemptSteps(body: AttemptStepsBody, options?: CallOptions): Promise<Answer<"attemptSteps">>;
}

export function stepCalls(ask: AskRoute) {
  return {
    steps: (job, options) =>
      ask("steps", { params: { job }, query: { task: options?.task } }, options),
    sendEvent: (job, name, json = {}, options) =>
      ask("sendEvent", { params: { job, name }, json }, options),
    sendNamedEvent: ({ task, id }, name, json = {}, options) =>
      ask("sendNamedEvent", { params: { task, id, name }, json }, options),
    attemptSteps: ({ wait, ...json }, options) =>
      ask("attemptSteps", { json, query: { wait }, waitMs: wait }, options),
  } satisfies StepClient;
}
