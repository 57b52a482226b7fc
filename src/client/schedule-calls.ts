// The calls that read and change what submits jobs automatically: schedules and hooks.

import { checkSegment } from "./named/plain-json.ts";
import type {
  ScheduleChangedView,
  ScheduleInput,
  ScheduleRunView,
  ScheduleView,
  NamedScheduleInput,
} from "../protocol/schedules/schedule-routes.ts";
import type {
  HookChangedView,
  HookSettingsInput,
  HookView,
  HookWorkView,
} from "../protocol/hooks/hook-routes.ts";
import type { AskRoute, Query, RouteBody } from "./ask.ts";
import type { CallOptions } from "./calls.ts";
import type { IdempotencyKeys } from "./keys.ts";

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
  /** Starts one unscheduled run, and returns its job. */
  runSchedule(
    name: string,
    body?: RouteBody<"runSchedule">,
    options?: CallOptions,
  ): Promise<ScheduleRunView>;
}

export function scheduleCalls(ask: AskRoute, keys: IdempotencyKeys) {
  return {
    schedule: async (schedule, options) => ask("schedule", { params: paramsOf(schedule) }, options),
    setSchedule: (schedule, json, options) =>
      keys.use(options?.signal, async (key) =>
        ask("setSchedule", { params: paramsOf(schedule), json, key }, options),
      ),
    pauseSchedule: (schedule, json, options) =>
      keys.use(options?.signal, async (key) =>
        ask("pauseSchedule", { params: paramsOf(schedule), json, key }, options),
      ),
    removeSchedule: (schedule, options) =>
      keys.use(options?.signal, async (key) =>
        ask("removeSchedule", { params: paramsOf(schedule), key }, options),
      ),
    runSchedule: (schedule, body, options) =>
      keys.use(options?.signal, async (key) =>
        ask("runSchedule", { params: paramsOf(schedule), json: body ?? {}, key }, options),
      ),
  } satisfies Partial<ScheduleClient>;
}

function paramsOf(name: string) {
  return { schedule: checkSegment(name, "A schedule's name") };
}

export interface HookClient {
  hooks(options?: CallOptions): Promise<{ readonly items: readonly HookView[] }>;
  hook(name: string, options?: CallOptions): Promise<HookView>;
  setHook(name: string, body: HookSettingsInput, options?: CallOptions): Promise<HookChangedView>;
  /** Pauses or resumes a hook. */
  pauseHook(
    name: string,
    body: RouteBody<"pauseHook">,
    options?: CallOptions,
  ): Promise<HookChangedView>;
  removeHook(
    name: string,
    options?: CallOptions,
  ): Promise<{ readonly name: string; readonly done: boolean }>;
  /** A slot calls this with the task token of a hook's job, before it runs the task. */
  hookWork(options?: CallOptions): Promise<HookWorkView>;
}
