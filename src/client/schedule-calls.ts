// The calls that read and change schedules.

import type { ScheduleChangedView, ScheduleInput } from "../protocol/schedules/schedule-routes.ts";
import type { ScheduleRunView, ScheduleView } from "../protocol/schedules/schedule-routes.ts";
import type { AskRoute, Query, RouteBody } from "./ask.ts";
import type { CallOptions } from "./calls.ts";
import type { IdempotencyKeys } from "./keys.ts";
import type { NamedScheduleInput } from "../protocol/schedules/schedule-routes.ts";

export interface ScheduleClient {
  schedules(
    query?: Partial<Query<"schedules">>,
    options?: CallOptions,
  ): Promise<{
    readonly items: readonly ScheduleView[];
    readonly total: number;
    readonly nextCursor: string | null;
  }>;
  schedule(name: string, options?: CallOptions): Promise<ScheduleView>;
  setSchedule(
    name: string,
    body: ScheduleInput | NamedScheduleInput,
    options?: CallOptions,
  ): Promise<ScheduleChangedView>;
  /** Pauses or resumes a schedule. */
  pauseSchedule(
    name: string,
    body: RouteBody<"pauseSchedule">,
    options?: CallOptions,
  ): Promise<ScheduleChangedView>;
  removeSchedule(
    name: string,
    options?: CallOptions,
  ): Promise<{ readonly name: string; readonly done: boolean }>;
  /** Makes one run outside the plan, and returns its job. */
  runSchedule(
    name: string,
    body?: RouteBody<"runSchedule">,
    options?: CallOptions,
  ): Promise<ScheduleRunView>;
}

export function scheduleCalls(ask: AskRoute, keys: IdempotencyKeys) {
  return {
    schedules: (query, options) => ask("schedules", { query }, options),
    schedule: (schedule, options) => ask("schedule", { params: { schedule } }, options),
    setSchedule: (schedule, json, options) =>
      keys.use(options?.signal, (key) =>
        ask("setSchedule", { params: { schedule }, json, key }, options),
      ),
    pauseSchedule: (schedule, json, options) =>
      keys.use(options?.signal, (key) =>
        ask("pauseSchedule", { params: { schedule }, json, key }, options),
      ),
    removeSchedule: (schedule, options) =>
      keys.use(options?.signal, (key) =>
        ask("removeSchedule", { params: { schedule }, key }, options),
      ),
    runSchedule: (schedule, body, options) =>
      keys.use(options?.signal, (key) =>
        ask("runSchedule", { params: { schedule }, json: body ?? {}, key }, options),
      ),
  } satisfies ScheduleClient;
}
